import { Command, Help, type Option } from 'commander'
import type { CommandHost } from './command-host.ts'
import { version } from './version.ts'

const EXAMPLES = `
Getting started:
  muster up                                          # From your cloud credentials to a Slurm cluster
  muster run -- python analyze.py                    # Run a job in a copy of this folder, and get its results
  muster status                                      # See its health, jobs and cost
  muster down                                        # Remove the cluster; your files are kept
  muster pair WDJB-MJHT --context muster/desktop     # Configure the machine that shows this PIN

Exit codes:
  0 success · 1 failure · 2 differences found · 64 usage error · 65 bad input
  69 service unavailable · 70 internal error · 75 try again · 77 not permitted
  78 bad configuration`

/** Builds as much of the command tree as a command line needs. */
export async function createProgramFor(host: CommandHost, args: readonly string[]): Promise<Command> {
  const [name, subcommand] = args.filter((arg, at) => !arg.startsWith('-') && args[at - 1] !== '--server')
  const program = await createProgram(host, (one) => one === name)
  const subcommands = program.commands.find((one) => one.name() === name)?.commands.map((one) => one.name())
  const isKnown = subcommands !== undefined && (subcommands.length === 0 || subcommands.includes(subcommand ?? ''))
  // Suggestions for an unknown command, and the completion script, come from the whole tree.
  return name === undefined || (isKnown && name !== 'completion') ? program : await createProgram(host)
}

/**
 * Builds the `muster` command tree. Parsing runs the selected command through `host`.
 *
 * @param isNeeded - selects top-level commands. The others get only their line in the help
 */
export async function createProgram(host: CommandHost, isNeeded = (_name: string) => true): Promise<Command> {
  const program = new Command('muster')
    .description('Run Slurm clusters in your clouds, and turn VM images into configured machines.')
    .version(version, '-V, --version', 'Print the version')
    .helpOption('-h, --help', 'Show help')
    .option('--server <url>', 'Coordinator URL (default: MUSTER_SERVER, or the last one you signed in to)')
    .option('--json', 'Print results as JSON, and errors as JSON on standard error')
    .option('--quiet', 'Print only results and errors')
    .addHelpText('after', EXAMPLES)
    .showSuggestionAfterError()
    // `wrapHelp` lays out the text, because commander would break commands and leave the examples too wide.
    .configureHelp({
      showGlobalOptions: true,
      helpWidth: Number.POSITIVE_INFINITY,
      subcommandTerm: (command) => command.name(),
      optionDescription,
    })
  for (const [heading, commands] of Object.entries(COMMANDS_BY_TASK)) {
    program.commandsGroup(`${heading}:`)
    for (const { name, description, load } of commands) {
      const add = isNeeded(name) ? await load() : () => program.command(name, { hidden: name === 'names' })
      add(program, host)
      program.commands.at(-1)?.description(description)
    }
  }
  program.helpCommand('help [command]', 'Show help for a command')
  return program
}

/** Omits the empty list that a repeatable option starts with. */
function optionDescription(option: Option): string {
  return new Help().optionDescription(option).replace(' (default: [])', '')
}

type AddCommand = (parent: Command, host: CommandHost) => void

/** A command whose code is loaded only when it is needed. Loading all of them takes ten times as long as starting Node.js. */
interface TopLevelCommand {
  readonly name: string
  readonly description: string
  load(): Promise<AddCommand>
}

function single(name: string, description: string, load: TopLevelCommand['load']): TopLevelCommand {
  return { name, description, load }
}

/** A command that only holds subcommands. */
function group(name: string, description: string, load: TopLevelCommand['load']): TopLevelCommand {
  return single(name, description, async () => {
    const addSubcommands = await load()
    return (parent, host) => addSubcommands(parent.command(name), host)
  })
}

/** The top-level commands, under the headings of `--help` and the reference. */
const COMMANDS_BY_TASK: Readonly<Record<string, readonly TopLevelCommand[]>> = {
  'Run a cluster': [
    single('up', 'Create a cluster, or apply changes to it', async () => (await import('./commands/up.ts')).addUp),
    single(
      'status',
      "Show a cluster's health, login, machines, jobs and cost",
      async () => (await import('./commands/status.ts')).addStatus,
    ),
    single(
      'down',
      'Remove a cluster and its gateways, but keep the volumes with your files',
      async () => (await import('./commands/up.ts')).addDown,
    ),
    single('open', "Open your coordinator's web pages", async () => (await import('./commands/open.ts')).addOpen),
    single(
      'doctor',
      'Find the first thing that is broken between this computer and a job',
      async () => (await import('./commands/doctor.ts')).addDoctor,
    ),
    group(
      'cluster',
      'Define, scale and inspect clusters, and manage their users',
      async () => (await import('./commands/cluster/subcommands.ts')).addClusterCommands,
    ),
    group(
      'volume',
      'Manage the volumes that keep the data of clusters',
      async () => (await import('./commands/volume/subcommands.ts')).addVolumeCommands,
    ),
    group(
      'cloud',
      'Manage clouds and their agents',
      async () => (await import('./commands/cloud/subcommands.ts')).addCloudCommands,
    ),
  ],
  'Run jobs': [
    single(
      'run',
      'Run a command on a cluster, with the files and software of this folder',
      async () => (await import('./commands/jobs/run.ts')).addRun,
    ),
    single(
      'jobs',
      'List the jobs that you started with "run" or "notebook"',
      async () => (await import('./commands/jobs/list.ts')).addJobs,
    ),
    single(
      'logs',
      "Follow a job's output, and fetch its results when it ends",
      async () => (await import('./commands/jobs/logs.ts')).addLogs,
    ),
    single('cancel', 'Cancel jobs', async () => (await import('./commands/jobs/cancel.ts')).addCancel),
    single(
      'notebook',
      'Open JupyterLab on a worker, with the files in this folder',
      async () => (await import('./commands/jobs/notebook.ts')).addNotebook,
    ),
  ],
  'Configure machines': [
    single(
      'pair',
      'Pair a machine using its PIN: apply a context, or add it to a cluster',
      async () => (await import('./commands/pair.ts')).addPair,
    ),
    group(
      'machine',
      'Manage paired machines and those of your clusters',
      async () => (await import('./commands/machine/subcommands.ts')).addMachineCommands,
    ),
    group(
      'context',
      'Write and store machine configurations',
      async () => (await import('./commands/context/subcommands.ts')).addContextCommands,
    ),
    group(
      'vm',
      'Run virtual machines on this computer',
      async () => (await import('./commands/vm/subcommands.ts')).addVmCommands,
    ),
  ],
  'Work with others': [
    group(
      'market',
      'Browse and publish contexts and cluster definitions',
      async () => (await import('./commands/market/subcommands.ts')).addMarketCommands,
    ),
    single(
      'share',
      'Share a context, cluster or cloud, or list who has access',
      async () => (await import('./commands/share.ts')).addShare,
    ),
    single(
      'unshare',
      'Revoke access, or leave what is shared with you',
      async () => (await import('./commands/share.ts')).addUnshare,
    ),
  ],
  'Manage your account': [
    single('login', 'Sign in to a coordinator', async () => (await import('./commands/login.ts')).addLogin),
    single(
      'logout',
      'Sign out and revoke the stored token',
      async () => (await import('./commands/logout.ts')).addLogout,
    ),
    single(
      'whoami',
      'Show the current coordinator, account and token scopes',
      async () => (await import('./commands/whoami.ts')).addWhoami,
    ),
    group(
      'device',
      'Link the browsers, CLIs and keys that your machines trust',
      async () => (await import('./commands/device.ts')).addDeviceCommands,
    ),
    group('token', 'Create API tokens', async () => (await import('./commands/token.ts')).addTokenCommands),
  ],
  'Scripts and shells': [
    single(
      'api',
      'Call the coordinator’s API, for example to manage groups, tokens and notifications',
      async () => (await import('./commands/api.ts')).addApi,
    ),
    single(
      'completion',
      'Generate a shell completion script',
      async () => (await import('./commands/completion.ts')).addCompletion,
    ),
    single(
      'names',
      'List resource names for shell completion',
      async () => (await import('./commands/names.ts')).addNames,
    ),
  ],
}
