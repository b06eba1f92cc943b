//! What to tell somebody on whose machine we cannot install a package.

use std::path::PathBuf;

use super::find;

/// A family of operating systems with one package manager.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum System {
    Debian,
    Fedora,
    MacOs,
    Windows,
    Other,
}

impl System {
    /// This machine's system, whose programs are in these folders.
    pub(super) fn detect(folders: &[PathBuf]) -> Self {
        let has = |program| find(&[program], folders).is_some();
        match std::env::consts::OS {
            "macos" => Self::MacOs,
            "windows" => Self::Windows,
            _ if has("dnf") => Self::Fedora,
            _ if has("apt-get") => Self::Debian,
            _ => Self::Other,
        }
    }

    /// The way to get what Debian has in this package.
    pub(super) fn remedy(self, package: &str) -> String {
        match self {
            Self::Debian => format!("run `sudo apt-get install {package}`"),
            Self::Fedora => format!("run `sudo dnf install {}`", on_fedora(package)),
            Self::MacOs => match on_macos(package) {
                Some(command) => format!("run `{command}`"),
                None => "its step needs Linux".to_owned(),
            },
            Self::Windows => "run this command in WSL".to_owned(),
            Self::Other => format!("install what Debian has in its package {package}"),
        }
    }
}

fn on_fedora(package: &str) -> &str {
    match package {
        "firefox-esr" => "firefox",
        "g++" => "gcc-c++",
        "iproute2" => "iproute",
        "postgresql" => "postgresql-server",
        "procps" => "procps-ng",
        "redis-server" => "valkey-compat-redis",
        "xvfb" => "xorg-x11-server-Xvfb",
        same => same,
    }
}

/// The command for a package of the quick tier.
fn on_macos(package: &str) -> Option<&'static str> {
    Some(match package {
        "jose" => "brew install jose",
        "mariadb-server" => "brew install mariadb",
        "openssl" => "brew install openssl@3",
        "postgresql" => "brew install postgresql@17 && brew link --force postgresql@17",
        "python3-cryptography" | "python3-jwt" => {
            "python3 -m venv target/venv && . target/venv/bin/activate && pip install 'pyjwt[crypto]'"
        }
        "redis-server" => "brew install redis",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steps::STEPS;
    use crate::tier::Tier;
    use crate::tools::KILL;

    #[test]
    fn each_system_hears_of_its_own_package_manager() {
        for (system, expected) in [
            (System::Debian, "apt-get install postgresql`"),
            (System::Fedora, "dnf install postgresql-server`"),
            (System::MacOs, "brew install postgresql@"),
            (System::Windows, "WSL"),
        ] {
            let remedy = system.remedy("postgresql");
            assert!(remedy.contains(expected), "{remedy}");
        }
    }

    #[test]
    fn macos_can_get_all_that_the_quick_tier_needs() {
        let quick = STEPS.iter().filter(|step| step.tier == Tier::Quick);
        for tool in quick.flat_map(|step| step.needs) {
            let is_built_in = tool.name == KILL.name;
            assert!(
                is_built_in || on_macos(tool.name).is_some(),
                "{}",
                tool.name
            );
        }
    }
}
