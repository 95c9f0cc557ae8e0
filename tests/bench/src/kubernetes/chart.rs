//! Draws the latencies of a run over time.

use super::run::Outcome;
use super::timeline::Latencies;

const WIDTH: f64 = 720.0;
const LEFT: f64 = 70.0;
const BOTTOM: f64 = 250.0;
/// Height of a power of ten, from 0.1 ms to 10 s.
const DECADE: f64 = 40.0;

/// Returns an SVG picture with a point for each second.
pub(super) fn draw(title: &str, outcome: &Outcome) -> String {
    let seconds = outcome.writes.seconds().max(2);
    let x = |second: usize| LEFT + (WIDTH - LEFT - 20.0) * second as f64 / (seconds - 1) as f64;
    let y = |millis: f64| BOTTOM - DECADE * (millis.clamp(0.1, 1e4).log10() + 1.0);
    let mut parts = vec![
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} 280" font-family="sans-serif" font-size="12">"#
        ),
        r#"<rect width="100%" height="100%" fill="white"/>"#.to_owned(),
        format!(r#"<text x="{LEFT}" y="18" font-weight="bold">{title}</text>"#),
    ];
    for millis in [0.1, 1.0, 10.0, 100.0, 1e3, 1e4] {
        let y = y(millis);
        parts.push(format!(
            r#"<path d="M{LEFT} {y}H700" stroke="lightgray"/><text x="64" y="{y}" dy="4" text-anchor="end">{millis} ms</text>"#
        ));
    }
    for second in (0..seconds).step_by(seconds.div_ceil(80) * 10) {
        let x = x(second);
        parts.push(format!(
            r#"<text x="{x:.0}" y="268" text-anchor="middle">{second} s</text>"#
        ));
    }
    let lines: [(&str, &str, &Latencies, f64); 3] = [
        ("p50 of writes", "gray", &outcome.writes, 0.5),
        ("p99 of writes", "royalblue", &outcome.writes, 0.99),
        ("p99 of watch lag", "darkorange", &outcome.lags, 0.99),
    ];
    for (place, (name, colour, latencies, quantile)) in lines.into_iter().enumerate() {
        let point =
            |s: usize| format!("{:.0},{:.0}", x(s), y(latencies.within(s..s + 1, quantile)));
        let points: Vec<String> = (0..latencies.seconds()).map(point).collect();
        let (points, left) = (points.join(" "), LEFT + 120.0 * place as f64);
        parts.push(format!(
            r#"<polyline points="{points}" fill="none" stroke="{colour}"/><text x="{left}" y="38" fill="{colour}">{name}</text>"#
        ));
    }
    parts.join("\n") + "\n</svg>\n"
}
