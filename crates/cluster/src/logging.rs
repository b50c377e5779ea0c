//! A node's log. It has the same level and format as the server's, and writing to it never blocks the node.

use clap::{Args, ValueEnum};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

use althing::internal::log_writer::{self, Drain};

/// The options of the log.
#[derive(Debug, Args)]
pub(crate) struct LoggingArgs {
    /// The log level: off, error, warn, info, debug or trace. RUST_LOG overrides it.
    #[arg(
        long,
        value_name = "LEVEL",
        env = "ALTHING_LOG",
        default_value = "info"
    )]
    log: LevelFilter,
    /// The log format.
    #[arg(
        long,
        value_name = "FORMAT",
        env = "ALTHING_LOG_FORMAT",
        default_value = "text"
    )]
    log_format: LogFormat,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum LogFormat {
    /// For people.
    Text,
    /// One JSON object a line.
    Json,
}

impl LoggingArgs {
    /// Starts the log. Keep the result until the last line.
    pub(crate) fn start(&self) -> Drain {
        let (writer, drain) = log_writer::start(16_384, |lines| {
            tracing::warn!(lines, "log lines were dropped because nobody read them");
        });
        let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| self.filter());
        let subscriber = tracing_subscriber::fmt()
            .with_env_filter(filter)
            .with_writer(move || writer.clone())
            // The subscriber would report them on standard error, and panic if that can't be written either.
            .log_internal_errors(false)
            .with_ansi(false);
        match self.log_format {
            LogFormat::Text => subscriber.init(),
            LogFormat::Json => subscriber.json().init(),
        }
        drain
    }

    /// Quiets the engine, which would log each dial to a peer that is down, and each round in which this node does not
    /// propose.
    fn filter(&self) -> EnvFilter {
        let own = self.log;
        let engine = own.min(LevelFilter::WARN);
        let network = own.min(LevelFilter::ERROR);
        EnvFilter::new(format!(
            "{own},arc_malachitebft={engine},arc_malachitebft_network=off,arc_malachitebft_discovery=off,\
             arc_malachitebft_app_channel::connector=off,libp2p={network}"
        ))
    }
}
