//! Random queries.
use super::Dice;

/// The productions of each symbol. `Q` is a query, `A` an aggregation, `G` a grouping, `V` a vector, `S` a selector, `J` a join and `M` a modifier.
fn productions(symbol: char) -> &'static [&'static str] {
    match symbol {
        'Q' => &[
            "A",
            "A",
            "A",
            "A",
            "A",
            "V",
            "avg G (V)",
            "A / A",
            "A or V",
            "sort(A)",
            "stddev(A)",
            "max_over_time(A[40s:15s] M)",
            "sum_over_time(max_over_time(A[20s:7s])[30s:11s])",
            "sum(a) / count(a)",
            "a / scalar(sum(a))",
            "A * start()",
            "max_over_time(a[5h]) - min_over_time(a[5h])",
            "stdvar_over_time(a[5h]) > on () group_left min(stdvar_over_time(a[5h]))",
        ],
        'A' => &[
            "sum G (V)",
            "sum G (V)",
            "count G (V)",
            "min G (V)",
            "max G (V)",
            "group G (V)",
            "stddev G (V)",
            "stdvar G (V)",
            "topk G (2, V)",
            "bottomk G (time() % 3, V)",
            "limitk G (2, V)",
            "quantile G (0.3, V)",
            "count_values G ('v', V)",
            "topk(scalar(count(h)), V)",
        ],
        'G' => &[
            "",
            "by (job)",
            "by (x, __name__)",
            "without (instance)",
            "without (x)",
        ],
        'V' => &[
            "S M",
            "S M",
            "S M",
            "rate(S[35s] M)",
            "rate(S[35s] M)",
            "last_over_time(S[15s] M)",
            "count_over_time(S[1m] M)",
            "quantile_over_time(0.5, S[5h] M)",
            "abs(V)",
            "-(V)",
            "(V > 0.5)",
            "(V * 2)",
            "(V J V)",
            "(a J rate(b_total[35s] M))",
            "(S J S M)",
            "timestamp(S)",
            "clamp_max(V, scalar(count(h)))",
            "(V * scalar(count(h)))",
            "(V and on (x) b_total)",
            "label_replace(V, 'x', '', '', '')",
            "label_replace(V, 'instance', '', '', '')",
            "histogram_count(h)",
            "absent(V)",
            "A",
        ],
        'S' => &[
            "a",
            "a",
            "a{x='1'}",
            "b_total",
            "h",
            "{__name__=~'a|b_total'}",
            "{job='0'}",
        ],
        'J' => &[
            "+",
            "+",
            ">",
            "* ignoring (x)",
            "- on (job, instance, x) group_left ()",
            "/ on (x)",
        ],
        'M' => &["", "", "", "", "", "offset 17s", "offset -11s", "@ end()"],
        _ => &[],
    }
}

/// Replaces the symbols in `text` until there are none.
pub(super) fn expand(text: &str, dice: &mut Dice) -> String {
    let replace = |symbol: char| match productions(symbol) {
        [] => symbol.to_string(),
        choices => expand(dice.pick(choices), dice),
    };
    text.chars().map(replace).collect()
}
