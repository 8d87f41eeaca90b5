import { Command, Help, type Option } from 'commander'
import type { CommandHost } from './command-host.ts'
import { addApi } from './commands/api.ts'
import { addCloudAdd } from './commands/cloud/add.ts'
import { addCloudList } from './commands/cloud/list.ts'
import { addCloudRemove } from './commands/cloud/remove.ts'
import { addCloudSet } from './commands/cloud/set.ts'
import { addCloudShow } from './commands/cloud/show.ts'
import { addCloudToken } from './commands/cloud/token.ts'
import { addClusterCost } from './commands/cluster/cost.ts'
import { addClusterEvents } from './commands/cluster/events.ts'
import { addClusterImport } from './commands/cluster/import.ts'
import { addClusterJoin } from './commands/cluster/join.ts'
import { addClusterList } from './commands/cluster/list.ts'
import { addClusterMove } from './commands/cluster/move.ts'
import { addClusterNew } from './commands/cluster/new.ts'
import { addClusterPause, addClusterResume } from './commands/cluster/pause.ts'
import { addClusterSave } from './commands/cluster/save.ts'
import { addClusterScale } from './commands/cluster/scale.ts'
import { addClusterSshConfig } from './commands/cluster/ssh-config.ts'
import { addClusterUser } from './commands/cluster/user.ts'
import { addClusterValidate } from './commands/cluster/validate.ts'
import { addCompletion } from './commands/completion.ts'
import { addContextClone } from './commands/context/clone.ts'
import { addContextDelete } from './commands/context/delete.ts'
import { addContextDiff } from './commands/context/diff.ts'
import { addContextImport } from './commands/context/import.ts'
import { addContextList } from './commands/context/list.ts'
import { addContextNew } from './commands/context/new.ts'
import { addContextPlan } from './commands/context/plan.ts'
import { addContextRename } from './commands/context/rename.ts'
import { addContextSave } from './commands/context/save.ts'
import { addContextShow } from './commands/context/show.ts'
import { addContextUserData } from './commands/context/user-data.ts'
import { addContextValidate } from './commands/context/validate.ts'
import { addDeviceCommands } from './commands/device.ts'
import { addDoctor } from './commands/doctor.ts'
import { addGroupCommands } from './commands/group.ts'
import { addCancel } from './commands/jobs/cancel.ts'
import { addJobs } from './commands/jobs/list.ts'
import { addLogs } from './commands/jobs/logs.ts'
import { addNotebook } from './commands/jobs/notebook.ts'
import { addRun } from './commands/jobs/run.ts'
import { addLogin } from './commands/login.ts'
import { addLogout } from './commands/logout.ts'
import { addMachineApply } from './commands/machine/apply.ts'
import { addMachineConsole } from './commands/machine/console.ts'
import { addMachineDelete } from './commands/machine/delete.ts'
import { addMachineDrain, addMachineResume } from './commands/machine/drain.ts'
import { addMachineHistory } from './commands/machine/history.ts'
import { addMachineList } from './commands/machine/list.ts'
import { addMachinePin } from './commands/machine/pin.ts'
import { addMachineReplace } from './commands/machine/replace.ts'
import { addMachinePowerCommands } from './commands/machine/restart.ts'
import { addMachineSet } from './commands/machine/set.ts'
import { addMachineShow } from './commands/machine/show.ts'
import { addMachineUndo } from './commands/machine/undo.ts'
import { addMarketPublish } from './commands/market/publish.ts'
import { addMarketSearch } from './commands/market/search.ts'
import { addMarketShow } from './commands/market/show.ts'
import { addMarketWithdraw } from './commands/market/withdraw.ts'
import { addNames } from './commands/names.ts'
import { addNotifyCommands } from './commands/notify.ts'
import { addOpen } from './commands/open.ts'
import { addPair } from './commands/pair.ts'
import { addShare } from './commands/share.ts'
import { addStatus } from './commands/status.ts'
import { addTokenCommands } from './commands/token.ts'
import { addDown, addUp } from './commands/up.ts'
import { addVmDelete } from './commands/vm/delete.ts'
import { addVmDoctor } from './commands/vm/doctor.ts'
import { addVmList } from './commands/vm/list.ts'
import { addVmRegister } from './commands/vm/register.ts'
import { addVmRun } from './commands/vm/run.ts'
import { addVmSsh } from './commands/vm/ssh.ts'
import { addVmStartAndStop } from './commands/vm/start-stop.ts'
import { addVolumeDelete } from './commands/volume/delete.ts'
import { addVolumeList } from './commands/volume/list.ts'
import { addVolumeRestore } from './commands/volume/restore.ts'
import { addWhoami } from './commands/whoami.ts'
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

/** Builds the `muster` command tree. Parsing runs the selected command through `host`. */
export function createProgram(host: CommandHost): Command {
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
    for (const add of commands) add(program, host)
  }
  program.helpCommand('help [command]', 'Show help for a command')
  return program
}

/** Omits the empty list that a repeatable option starts with. */
function optionDescription(option: Option): string {
  return new Help().optionDescription(option).replace(' (default: [])', '')
}

type AddCommand = (parent: Command, host: CommandHost) => void

/** A command that only holds subcommands. */
function group(name: string, description: string, commands: readonly AddCommand[]): AddCommand {
  return (parent, host) => {
    const command = parent.command(name).description(description)
    for (const add of commands) add(command, host)
  }
}

const VM_COMMANDS = [
  addVmRun,
  addVmList,
  addVmStartAndStop,
  addVmSsh,
  addVmDelete,

  addVmDoctor,
  addVmRegister,
] as const

const CONTEXT_COMMANDS = [
  addContextNew,
  addContextValidate,
  addContextPlan,
  addContextSave,
  addContextList,
  addContextShow,
  addContextDiff,
  addContextRename,
  addContextDelete,
  addContextClone,
  addContextImport,
  addContextUserData,
] as const

const MACHINE_COMMANDS = [
  addMachineList,
  addMachineShow,
  addMachineApply,
  addMachineUndo,
  addMachineSet,
  addMachineHistory,
  addMachinePin,
  addMachineConsole,
  addMachineDrain,
  addMachineResume,
  addMachinePowerCommands,
  addMachineReplace,
  addMachineDelete,
] as const

const MARKET_COMMANDS = [addMarketSearch, addMarketShow, addMarketPublish, addMarketWithdraw] as const

const CLOUD_COMMANDS = [addCloudAdd, addCloudList, addCloudShow, addCloudToken, addCloudSet, addCloudRemove] as const

const VOLUME_COMMANDS = [addVolumeList, addVolumeRestore, addVolumeDelete] as const

const CLUSTER_COMMANDS = [
  addClusterNew,
  addClusterValidate,
  addClusterImport,
  addClusterList,
  addClusterSshConfig,
  addClusterUser,
  addClusterScale,
  addClusterMove,
  addClusterPause,
  addClusterResume,
  addClusterEvents,
  addClusterCost,
  addClusterSave,
  addClusterJoin,
] as const

/** The top-level commands, under the headings of `--help` and the reference. */
const COMMANDS_BY_TASK: Readonly<Record<string, readonly AddCommand[]>> = {
  'Run a cluster': [
    addUp,
    addStatus,
    addDown,
    addOpen,
    addDoctor,
    group('cluster', 'Define, scale and inspect clusters, and manage their users', CLUSTER_COMMANDS),
    group('volume', 'Manage the volumes that keep the data of clusters', VOLUME_COMMANDS),
    group('cloud', 'Manage clouds and their agents', CLOUD_COMMANDS),
  ],
  'Run jobs': [addRun, addJobs, addLogs, addCancel, addNotebook],
  'Configure machines': [
    addPair,
    group('machine', 'Manage paired machines and those of your clusters', MACHINE_COMMANDS),
    group('context', 'Write and store machine configurations', CONTEXT_COMMANDS),
    group('vm', 'Run virtual machines on this computer', VM_COMMANDS),
  ],
  'Work with others': [
    group('market', 'Browse and publish contexts and cluster definitions', MARKET_COMMANDS),
    addShare,
    group('group', 'Manage groups', [addGroupCommands]),
  ],
  'Manage your account': [
    addLogin,
    addLogout,
    addWhoami,
    group('device', 'Link the browsers, CLIs and keys that your machines trust', [addDeviceCommands]),
    group('token', 'Manage API tokens', [addTokenCommands]),
    group('notify', 'Get notified by email, Slack, Mattermost or webhook', [addNotifyCommands]),
  ],
  'Scripts and shells': [addApi, addCompletion, addNames],
}
