//! Work on other threads. The code that starts a task or a thread is compiled anew for every closure, and is long; here
//! it is compiled once.

use std::any::Any;
use std::io;

use tokio::task::{JoinError, JoinHandle};

type Output = Box<dyn Any + Send>;

/// Starts blocking work at once, as [`tokio::task::spawn_blocking`] does. It goes on if the future is dropped.
pub fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Result<T, JoinError>> + Send {
    output(start(Box::new(|| Box::new(work()))))
}

fn start(work: Box<dyn FnOnce() -> Output + Send>) -> JoinHandle<Output> {
    tokio::task::spawn_blocking(work)
}

async fn output<T: 'static>(task: JoinHandle<Output>) -> Result<T, JoinError> {
    Ok(*task.await?.downcast().expect("the work returns a T"))
}

/// Does work on a new thread, and waits for it; `None` if it panics.
///
/// # Errors
/// If the thread cannot be started.
pub fn apart<T: Send>(name: &str, work: impl FnOnce() -> T + Send) -> io::Result<Option<T>> {
    let mut output = None;
    start_and_join(name, Box::new(|| output = Some(work())))?;
    Ok(output)
}

fn start_and_join(name: &str, work: Box<dyn FnOnce() + Send + '_>) -> io::Result<()> {
    let thread = std::thread::Builder::new().name(name.to_owned());
    std::thread::scope(|scope| thread.spawn_scoped(scope, work).map(|thread| drop(thread.join())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn blocking_work_begins_before_it_is_awaited() {
        let (begin, began) = tokio::sync::oneshot::channel();
        let work = blocking(move || begin.send(()).map(|()| "done"));
        tokio::time::timeout(std::time::Duration::from_secs(60), began).await.unwrap().unwrap();
        assert_eq!(work.await.unwrap(), Ok("done"));
    }

    #[tokio::test]
    async fn a_panic_does_not_reach_the_caller() {
        assert!(blocking(|| panic!("meant")).await.is_err_and(|error| error.is_panic()));
        assert_eq!(apart::<()>("test", || panic!("meant")).unwrap(), None);
        let name = apart("test", || std::thread::current().name().map(str::to_owned));
        assert_eq!(name.unwrap(), Some(Some("test".to_owned())));
    }
}
