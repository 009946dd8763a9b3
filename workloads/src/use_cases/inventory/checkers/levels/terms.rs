//! Shows the sum that a wrong level contradicts, and the update that would explain the difference.

use ordeal_core::Operation;

use super::{Sku, deciding};
use crate::use_cases::inventory::answers::{Stock, contains, number_of};

impl<'h> Sku<'_, 'h> {
    /// `n2:6 counted 69; n1:4 to n1:9 add -40`, and the request of that stock-take.
    pub(super) fn terms(&self, stock: &Stock) -> (String, Option<Operation<'h>>) {
        let base = self.base(stock);
        let mut terms = vec![match base {
            Some(base) => format!("stock-take {}:{} counted {}", base.warehouse, base.number, base.counted),
            None => "without a stock-take, the level starts at 0".to_owned(),
        }];
        for (warehouse, updates) in &self.warehouses {
            let after = base.map_or(0, |base| number_of(&base.vector, warehouse));
            let last = number_of(&stock.vector, warehouse);
            let sum = match updates.moved(after, last) {
                (least, most) if least == most => least.to_string(),
                (least, most) => format!("{least} to {most}"),
            };
            match last.saturating_sub(after) {
                0 => {}
                1 => terms.push(format!("update {warehouse}:{last} adds {sum}")),
                _ => terms.push(format!("updates {warehouse}:{} to {warehouse}:{last} add {sum}", after + 1)),
            }
        }
        let request = base.and_then(|base| self.updates.with_id(&base.request_id));
        let mut text = format!("By its vector: {}.", terms.join("; "));
        let rivals = stock.siblings.len();
        if rivals > 1 {
            let rule = &stock.rule;
            let winner = if deciding(stock).count() == 1 {
                "that warehouse's"
            } else {
                "the one with the lowest level"
            };
            text += &format!(" Of {rivals} concurrent stock-takes, the SKU's rule {rule} lets {winner} win.");
        }
        (text, request.map(|update| update.op))
    }

    /// The only acknowledged update by which the level differs from the `due` one, and how.
    pub(super) fn culprit(&self, stock: &Stock, due: i64) -> Option<(String, Operation<'h>)> {
        let seen = self.base(stock).map(|base| base.vector.clone()).unwrap_or_default();
        let known = self.updates.done().filter(|(_, done)| contains(&stock.vector, &done.dot()));
        let culprits = known.filter_map(|(update, done)| {
            let name = format!("{}:{}", done.warehouse, done.number);
            let is_term = !contains(&seen, &done.dot());
            let how = match update.counted {
                Some(counted) if self.since(counted, &done.vector, stock) == (stock.level, stock.level) => {
                    format!("the stock-take {name}, which counted {counted}, had won")
                }
                None if is_term && update.delta == due - stock.level => format!("update {name} were missing"),
                None if update.delta == stock.level - due => {
                    format!("update {name} were added once too often")
                }
                _ => return None,
            };
            Some((format!("The level would fit if {how}."), update))
        });
        // A stock-take seldom fits by chance.
        let all = Vec::from_iter(culprits);
        let of_count = all.iter().find(|(_, update)| update.counted.is_some());
        of_count.or(all.first().filter(|_| all.len() == 1)).map(|(text, update)| (text.clone(), update.op))
    }
}
