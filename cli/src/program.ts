import { Command } from 'commander'
import type { CommandHost } from './command-host.ts'
import { addAccountCommands } from './commands/account.ts'
import { addAdminCommands } from './commands/admin.ts'
import { addClientCommands } from './commands/client.ts'
import { addCloudAdd } from './commands/cloud/add.ts'
import { addCloudDisable, addCloudEnable } from './commands/cloud/enable.ts'
import { addCloudList } from './commands/cloud/list.ts'
import { addCloudMachines } from './commands/cloud/machines.ts'
import { addCloudRemove } from './commands/cloud/remove.ts'
import { addCloudShow } from './commands/cloud/show.ts'
import { addCloudToken } from './commands/cloud/token.ts'
import { addClusterAuthorize } from './commands/cluster/authorize.ts'
import { addClusterConsole } from './commands/cluster/console.ts'
import { addClusterCost } from './commands/cluster/cost.ts'
import { addClusterCreate } from './commands/cluster/create.ts'
import { addClusterDelete } from './commands/cluster/delete.ts'
import { addClusterDeploy } from './commands/cluster/deploy.ts'
import { addClusterDiff } from './commands/cluster/diff.ts'
import { addClusterDrain, addClusterResume } from './commands/cluster/drain.ts'
import { addClusterEvents } from './commands/cluster/events.ts'
import { addClusterExplain } from './commands/cluster/explain.ts'
import { addClusterHistory } from './commands/cluster/history.ts'
import { addClusterImport } from './commands/cluster/import.ts'
import { addClusterList } from './commands/cluster/list.ts'
import { addClusterMembers, addClusterServices } from './commands/cluster/mesh.ts'
import { addClusterMove } from './commands/cluster/move.ts'
import { addClusterNetwork } from './commands/cluster/network.ts'
import { addClusterNew } from './commands/cluster/new.ts'
import { addClusterPause, addClusterUnpause } from './commands/cluster/pause.ts'
import { addClusterPlan } from './commands/cluster/plan.ts'
import { addClusterReplace } from './commands/cluster/replace.ts'
import { addClusterPowerCommands } from './commands/cluster/restart.ts'
import { addClusterRevoke } from './commands/cluster/revoke.ts'
import { addClusterScale } from './commands/cluster/scale.ts'
import { addClusterClone } from './commands/cluster/share.ts'
import { addClusterShow } from './commands/cluster/show.ts'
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
import { addContextRender } from './commands/context/render.ts'
import { addContextSave } from './commands/context/save.ts'
import { addContextShow } from './commands/context/show.ts'
import { addContextUserData } from './commands/context/user-data.ts'
import { addContextValidate } from './commands/context/validate.ts'
import { addGroupCommands } from './commands/group.ts'
import { addCancel } from './commands/jobs/cancel.ts'
import { addJobs } from './commands/jobs/list.ts'
import { addNotebook } from './commands/jobs/notebook.ts'
import { addLogs, addRun } from './commands/jobs/run.ts'
import { addLogin } from './commands/login.ts'
import { addLogout } from './commands/logout.ts'
import { addMachineApply } from './commands/machine/apply.ts'
import { addMachineFollow } from './commands/machine/follow.ts'
import { addMachineForget } from './commands/machine/forget.ts'
import { addMachineHardware } from './commands/machine/hardware.ts'
import { addMachineHistory } from './commands/machine/history.ts'
import { addMachineList } from './commands/machine/list.ts'
import { addMachinePin } from './commands/machine/pin.ts'
import { addMachineRename } from './commands/machine/rename.ts'
import { addMachineShow } from './commands/machine/show.ts'
import { addMachineUndo } from './commands/machine/undo.ts'
import { addMarketLink } from './commands/market/link.ts'
import { addMarketPublish } from './commands/market/publish.ts'
import { addMarketSearch } from './commands/market/search.ts'
import { addMarketShow } from './commands/market/show.ts'
import { addMarketStarAndReport } from './commands/market/star-report.ts'
import { addMarketWithdraw } from './commands/market/withdraw.ts'
import { addNames } from './commands/names.ts'
import { addNotifyCommands } from './commands/notify.ts'
import { addOpen } from './commands/open.ts'
import { addPair } from './commands/pair.ts'
import { addSessionCommands } from './commands/session.ts'
import { addShare } from './commands/share.ts'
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
  muster down                                        # Remove the cluster; your files are kept
  muster pair WDJB-MJHT --context muster/desktop     # Configure the machine that shows this PIN

Exit codes: 0 success · 1 failure · 2 differences found · 64 usage error · 65 bad input · 69 service unavailable ·
70 internal error · 75 try again · 77 not permitted · 78 bad configuration`

/** Builds the `muster` command tree. Parsing runs the selected command through `host`. */
export function createProgram(host: CommandHost): Command {
  const program = new Command('muster')
    .description('Run Slurm clusters in your clouds, and turn VM images into configured machines.')
    .version(version, '-V, --version', 'Print the version')
    .helpOption('-h, --help', 'Show help')
    .helpCommand('help [command]', 'Show help for a command')
    .option('--server <url>', 'Coordinator URL (default: MUSTER_SERVER, or the last one you signed in to)')
    .option('--json', 'Print results as JSON, and errors as JSON on standard error')
    .option('--quiet', 'Print only results and errors')
    .addHelpText('after', EXAMPLES)
    .showSuggestionAfterError()
    .configureHelp({ showGlobalOptions: true })
  for (const add of [addUp, addRun, addDown, addPair, addJobs, addLogs, addCancel, addNotebook, addOpen])
    add(program, host)
  addShare(program, host)
  addLogin(program, host)
  addLogout(program, host)
  addWhoami(program, host)
  addAccountCommands(program.command('account').description('Manage your account and sign-in methods'), host)
  addSessionCommands(program.command('session').description('Manage browser sessions'), host)
  addTokenCommands(program.command('token').description('Manage API tokens'), host)
  addNotifyCommands(program.command('notify').description('Get notified by email, Slack, Mattermost or webhook'), host)
  const context = program.command('context').description('Manage contexts')
  for (const add of CONTEXT_COMMANDS) add(context, host)
  const machine = program.command('machine').description('Manage paired machines')
  for (const add of MACHINE_COMMANDS) add(machine, host)
  const vm = program.command('vm').description('Run virtual machines on this computer')
  for (const add of [addVmRun, addVmList, addVmStartAndStop, addVmSsh, addVmDelete, addVmDoctor]) add(vm, host)
  addVmRegister(vm, host)
  addClientCommands(
    program.command('client').description('Manage the browsers and CLIs that your machines trust'),
    host,
  )
  const market = program.command('market').description('Browse and publish contexts and cluster definitions')
  for (const add of MARKET_COMMANDS) add(market, host)
  addGroupCommands(program.command('group').description('Manage groups'), host)
  const cloud = program.command('cloud').description('Manage clouds and their agents')
  for (const add of CLOUD_COMMANDS) add(cloud, host)
  const cluster = program.command('cluster').description('Deploy and manage clusters')
  for (const add of CLUSTER_COMMANDS) add(cluster, host)
  const volume = program.command('volume').description('Manage the volumes that keep the data of clusters')
  for (const add of VOLUME_COMMANDS) add(volume, host)
  addAdminCommands(program.command('admin').description('Administer the coordinator (operators only)'), host)
  addCompletion(program, host)
  addNames(program, host)
  return program
}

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
  addContextRender,
  addContextUserData,
] as const

const MACHINE_COMMANDS = [
  addMachineList,
  addMachineShow,
  addMachineApply,
  addMachineUndo,
  addMachineFollow,
  addMachineHistory,
  addMachineHardware,
  addMachinePin,
  addMachineRename,
  addMachineForget,
] as const

const MARKET_COMMANDS = [
  addMarketSearch,
  addMarketShow,
  addMarketPublish,
  addMarketStarAndReport,
  addMarketLink,
  addMarketWithdraw,
] as const

const CLOUD_COMMANDS = [
  addCloudAdd,
  addCloudList,
  addCloudShow,
  addCloudMachines,
  addCloudToken,
  addCloudEnable,
  addCloudDisable,
  addCloudRemove,
] as const

const VOLUME_COMMANDS = [addVolumeList, addVolumeRestore, addVolumeDelete] as const

const CLUSTER_COMMANDS = [
  addClusterNew,
  addClusterValidate,
  addClusterImport,
  addClusterPlan,
  addClusterDeploy,
  addClusterList,
  addClusterShow,
  addClusterSshConfig,
  addClusterUser,
  addClusterScale,
  addClusterMove,
  addClusterDrain,
  addClusterResume,
  addClusterPowerCommands,
  addClusterPause,
  addClusterUnpause,
  addClusterReplace,
  addClusterEvents,
  addClusterConsole,
  addClusterCost,
  addClusterHistory,
  addClusterExplain,
  addClusterNetwork,
  addClusterCreate,
  addClusterClone,
  addClusterDiff,
  addClusterMembers,
  addClusterServices,
  addClusterAuthorize,
  addClusterRevoke,
  addClusterDelete,
] as const
