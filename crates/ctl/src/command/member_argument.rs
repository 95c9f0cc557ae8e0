//! An argument that identifies a member: its ID or, for ferroctl, its name.

use ferrod_client::Client;
use ferrod_client::proto::Member;
use ferrod_gotext::{Base, NumberError, parse_uint};

use crate::Error;
use crate::names::FERROCTL;

/// Names such as `db1`, or the host name of a container, are hexadecimal too. A longer number is
/// always an ID, so that repeating a removal cannot hit another member.
const NAME_DIGITS_MAX: usize = 12;

/// A member as the user has given it.
pub(super) enum MemberArgument {
    Id(u64),
    NameOrId(String),
}

impl MemberArgument {
    pub(super) fn parse(word: String, program: &str) -> Result<MemberArgument, NumberError> {
        let id = parse_uint(&word, Base::Sixteen);
        // An unset variable must not select a member that has no name yet.
        let may_be_name = !word.is_empty() && (id.is_err() || word.len() <= NAME_DIGITS_MAX);
        match program == FERROCTL && may_be_name {
            true => Ok(MemberArgument::NameOrId(word)),
            false => id.map(MemberArgument::Id),
        }
    }

    /// Returns the ID, for which it may have to ask the cluster.
    pub(super) async fn resolve(self, client: &Client) -> Result<u64, Error> {
        match self {
            MemberArgument::Id(id) => Ok(id),
            MemberArgument::NameOrId(word) => {
                let members = client.member_list(true).await?.members;
                find(&word, &members).map_err(Error::BadArguments)
            }
        }
    }
}

fn find(word: &str, members: &[Member]) -> Result<u64, String> {
    let named: Vec<&Member> = members
        .iter()
        .filter(|member| member.name == word)
        .collect();
    let is_member = |id| members.iter().any(|member| member.id == id);
    let problem = match (parse_uint(word, Base::Sixteen), &named[..]) {
        (Ok(id), _) if named.is_empty() || is_member(id) => return Ok(id),
        (_, [member]) => return Ok(member.id),
        (_, []) => "no member is",
        _ => "several members are",
    };
    let describe = |member: &Member| match member.name.as_str() {
        "" => format!("{:x} (unstarted)", member.id),
        name => format!("{:x} ({name:?})", member.id),
    };
    let ids: Vec<String> = members.iter().map(describe).collect();
    Err(format!(
        "{problem} named {word:?}; the IDs are {}",
        ids.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_wins_and_a_name_must_be_unique() {
        let members = [(1, "db1"), (2, "1"), (3, "twin"), (4, "twin")].map(|(id, name)| Member {
            id,
            name: name.to_owned(),
            ..Member::default()
        });
        assert_eq!(find("db1", &members), Ok(1));
        assert_eq!(find("1", &members), Ok(1));
        // The cluster refuses an unknown ID, with the error that scripts expect.
        assert_eq!(find("ff", &members), Ok(0xff));
        assert!(find("twin", &members).unwrap_err().starts_with("several"));
    }
}
