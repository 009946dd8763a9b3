//! Hides the types of a fault's arguments and injections, so that one table can hold all faults.
//!
//! Only this file is compiled once per fault, so it does nothing but convert. Arguments here have no marks.

use std::panic::RefUnwindSafe;

use ordeal_core::{BoxFuture, Cluster, Effect, FaultFuture, FaultStep, Probe, Words};
use serde_json::{Value, json};

use crate::fault::args::ArgsError;
use crate::fault::context::FaultContext;
use crate::fault::kinds::{Spec, Targets};
use crate::fault::marks;
use crate::fault::selection::{self, Selection};
use crate::fault::typed::{Change, Draw, FaultError, Injection, Need, Request, Site, Turn, TypedFault};

/// A [`TypedFault`] whose arguments are JSON.
pub trait AnyFault: RefUnwindSafe + Sync {
    fn spec(&self) -> Spec;
    fn unavailable(&self, context: &FaultContext, nodes: usize) -> Option<&'static str>;
    fn draw(&self, draw: &mut Draw<'_>) -> Value;
    fn read(&self, words: Words, draw: &mut Draw<'_>) -> Result<Value, ArgsError>;
    fn course(&self, words: Words, draw: &mut Draw<'_>, duration_ms: u64) -> Result<Course, ArgsError>;
    fn check(&self, args: &Value, context: &FaultContext, nodes: usize) -> Result<(), ArgsError>;
    fn effects(&self, args: &Value) -> Vec<Effect>;
    fn need(&self, args: &Value) -> Option<Need>;
    fn subject(&self, args: &Value) -> Result<Option<Selection>, ArgsError>;
    /// The nodes that the arguments list, in whatever field.
    fn listed(&self, args: &Value) -> Option<Vec<usize>>;
    /// Arguments to which the change does not apply keep their spelling.
    fn change(&self, args: &mut Value, change: Change<'_>);
    fn narrowed(&self, args: &Value) -> Vec<Value>;
    fn variant(&self, args: &Value) -> Option<String>;
    fn aim(&self, cluster: &dyn Cluster, request: Request<&Value>) -> Result<Vec<usize>, FaultError>;
    /// An injection that has done nothing yet.
    fn injection(&'static self) -> Box<dyn AnyInjection>;
}

type Course = Option<Vec<Turn<Value>>>;

/// An [`Injection`] of any fault.
pub trait AnyInjection: Send {
    fn prepare<'a>(&'a mut self, site: &'a Site<'_>) -> FaultFuture<'a, ()>;
    fn apply<'a>(&'a mut self, site: &'a Site<'_>, request: Request<&Value>) -> FaultFuture<'a, Value>;
    fn probe<'a>(&'a mut self, site: &'a Site<'_>) -> BoxFuture<'a, Probe>;
    fn heal<'a>(&'a mut self, site: &'a Site<'_>) -> FaultFuture<'a, Probe>;
    fn awaits_traffic(&self) -> bool;
    /// Replaces it with its [successor](Injection::successor).
    fn renew(&mut self);
}

impl dyn AnyFault {
    /// Checks a step, which users may have edited, for a cluster of this size.
    pub(crate) fn check_step(
        &self,
        step: &FaultStep,
        context: &FaultContext,
        nodes: usize,
    ) -> Result<(), ArgsError> {
        marks::check(&step.marks, &self.spec(), nodes)?;
        self.check(&step.args, context, nodes)?;
        if self.spec().targets == Targets::Nodes {
            selection::check(&step.args, nodes)?;
        }
        Ok(())
    }

    /// Replaces the [listed](AnyFault::listed) nodes.
    pub(crate) fn relist(&self, args: &mut Value, nodes: &[usize]) {
        Selection::These(nodes.to_vec()).write(args);
        self.change(args, Change::Relist(nodes));
    }
}

fn parse<F: TypedFault>(fault: &F, args: &Value) -> Result<F::Args, ArgsError> {
    if fault.spec().targets == Targets::Nodes && args.get("nodes").is_some() {
        // It explains a wrong selection better than the fault's own parser would.
        Selection::of(args)?;
    }
    fault.parse(args)
}

fn parse_request<F: TypedFault>(fault: &F, request: Request<&Value>) -> Result<Request<F::Args>, ArgsError> {
    let Request { args, nodes, for_ms, is_adaptive, arming } = request;
    Ok(Request { args: parse(fault, args)?, nodes, for_ms, is_adaptive, arming })
}

impl<F: TypedFault> AnyFault for F {
    fn spec(&self) -> Spec {
        TypedFault::spec(self)
    }

    fn unavailable(&self, context: &FaultContext, nodes: usize) -> Option<&'static str> {
        TypedFault::unavailable(self, context, nodes)
    }

    fn draw(&self, draw: &mut Draw<'_>) -> Value {
        json!(TypedFault::draw(self, draw))
    }

    fn read(&self, words: Words, draw: &mut Draw<'_>) -> Result<Value, ArgsError> {
        Ok(json!(TypedFault::read(self, words, draw)?))
    }

    fn course(&self, words: Words, draw: &mut Draw<'_>, duration_ms: u64) -> Result<Course, ArgsError> {
        let erase = |Turn { at_ms, for_ms, args }| Turn { at_ms, for_ms, args: json!(args) };
        let course = TypedFault::course(self, words, draw, duration_ms)?;
        Ok(course.map(|turns| turns.into_iter().map(erase).collect()))
    }

    fn check(&self, args: &Value, context: &FaultContext, nodes: usize) -> Result<(), ArgsError> {
        TypedFault::check(self, &parse(self, args)?, context, nodes)
    }

    fn effects(&self, args: &Value) -> Vec<Effect> {
        let usual = |_| TypedFault::spec(self).effects.to_vec();
        self.parse(args).map_or_else(usual, |args| TypedFault::effects(self, &args))
    }

    fn need(&self, args: &Value) -> Option<Need> {
        TypedFault::need(self, self.parse(args).ok()?)
    }

    fn subject(&self, args: &Value) -> Result<Option<Selection>, ArgsError> {
        Ok(TypedFault::subject(self, &parse(self, args)?))
    }

    fn listed(&self, args: &Value) -> Option<Vec<usize>> {
        match Selection::of(args) {
            Ok(Selection::These(nodes)) => Some(nodes),
            _ => TypedFault::listed(self, &self.parse(args).ok()?),
        }
    }

    fn change(&self, args: &mut Value, change: Change<'_>) {
        let Ok(mut typed) = self.parse(args) else { return };
        let before = json!(typed);
        TypedFault::change(self, &mut typed, change);
        let after = json!(typed);
        if after != before {
            *args = after;
        }
    }

    fn narrowed(&self, args: &Value) -> Vec<Value> {
        let narrowed = self.parse(args).map(|args| TypedFault::narrowed(self, &args));
        narrowed.unwrap_or_default().iter().map(|args| json!(args)).collect()
    }

    fn variant(&self, args: &Value) -> Option<String> {
        TypedFault::variant(self, self.parse(args).ok()?)
    }

    fn aim(&self, cluster: &dyn Cluster, request: Request<&Value>) -> Result<Vec<usize>, FaultError> {
        TypedFault::aim(self, cluster, parse_request(self, request)?)
    }

    fn injection(&'static self) -> Box<dyn AnyInjection> {
        Box::new(InjectionOf { fault: self, injection: F::Injection::default() })
    }
}

struct InjectionOf<F: TypedFault> {
    fault: &'static F,
    injection: F::Injection,
}

impl<F: TypedFault> AnyInjection for InjectionOf<F> {
    fn prepare<'a>(&'a mut self, site: &'a Site<'_>) -> FaultFuture<'a, ()> {
        Box::pin(self.injection.prepare(site))
    }

    fn apply<'a>(&'a mut self, site: &'a Site<'_>, request: Request<&Value>) -> FaultFuture<'a, Value> {
        match parse_request(self.fault, request) {
            Ok(request) => Box::pin(self.fault.apply(site, request, &mut self.injection)),
            Err(error) => Box::pin(std::future::ready(Err(error.into()))),
        }
    }

    fn probe<'a>(&'a mut self, site: &'a Site<'_>) -> BoxFuture<'a, Probe> {
        Box::pin(self.injection.probe(site))
    }

    fn heal<'a>(&'a mut self, site: &'a Site<'_>) -> FaultFuture<'a, Probe> {
        Box::pin(self.injection.heal(site))
    }

    fn awaits_traffic(&self) -> bool {
        self.injection.awaits_traffic()
    }

    fn renew(&mut self) {
        self.injection = std::mem::take(&mut self.injection).successor();
    }
}
