//! Tells the program its commit.

fn main() {
    ferrod_commit::embed();
}
