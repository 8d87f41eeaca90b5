import type { FileResource, Ownership, Resource } from '../../resources/resource.ts'

/** Folder in which a head without a volume stores its queue. */
export const STATE_FOLDER = '/var/lib/slurm/slurmctld'
/** Folder in which a worker stores the scripts of its jobs. */
export const SPOOL_FOLDER = '/var/lib/slurm/slurmd'
/** Exists once slurmd has started on a worker. Without it, a start first deletes any node of the worker's name. */
export const STARTED_FILE = `${SPOOL_FOLDER}/muster-started`
/** Exists if that deletion has failed, so the worker may have the node of an earlier machine. */
export const INHERITED_FILE = `${SPOOL_FOLDER}/muster-inherited`
/** Exists if the head has lost this worker's node. The next start of slurmd removes it, and registers the node drained. */
export const LOST_FILE = `${SPOOL_FOLDER}/muster-lost`
/** Slurm's main configuration file. */
export const SLURM_CONFIG = '/etc/slurm/slurm.conf'
/** Folder of the scripts that Slurm and its units run, and of the files that these generate. */
export const SCRIPT_FOLDER = '/etc/slurm/muster'
/** The part of `slurm.conf` that depends on what the machine supports. It is generated whenever the daemon starts. */
export const DETECTED_CONFIG = `${SCRIPT_FOLDER}/detected.conf`
/** Runs before slurmctld or slurmd starts, and writes `DETECTED_CONFIG`. */
export const PREPARE_SCRIPT = `${SCRIPT_FOLDER}/prepare`
/**
 * On the head: sets the defaults that depend on the workers. Usage: `memory MIB`, `clouds NAME…`,
 * `limits CPUS_PER_NODE NODES MIB_PER_NODE`, `on-demand NAME_PREFIX:COUNT:GPUS:GPU_MODEL…` or
 * `workers NAME_PREFIX:CPUS:MIB_PER_CPU:GPUS:GPU_MODEL:FEATURE,… …`. `on-demand` prints `enabled` if Slurm is set up
 * for such nodes.
 */
export const DEFAULTS_SCRIPT = `${SCRIPT_FOLDER}/set-default`
/** Starts the line of `DETECTED_CONFIG` that says why the kernel enforces no limits on a worker. */
export const NO_LIMITS_COMMENT = '# No limits: '
/** Drain reason that marks a node as drained by its own agent. Nodes drained by anyone else are never resumed. */
export const DRAIN_REASON = 'drained by Muster'
/** `MaxNodeCount`. It is larger than any cluster, and costs the head almost nothing. */
export const MAX_WORKERS = 10_000
/** An option of slurmctld and slurmd. In Slurm 24.11, 50 silent connections would block either. */
export const MANY_CONNECTIONS = 'conmgr_max_connections=16384'
/** Ports of slurmctld, slurmd and slurmdbd. */
export const PORTS = { head: 6817, worker: 6818, accounting: 6819 }
/** Ports on which `srun` listens for its tasks. By default they are random, so no firewall could allow them. */
export const SRUN_PORTS = { port: 60001, lastPort: 63000 }
/** Origin of all resources of this plugin. */
export const ORIGIN = { plugin: 'slurm' }

/** Ownership by an account that a package creates. */
export function ownedBy(name: string): Ownership {
  return { user: name, group: name, isOfProgram: true }
}

/** Plans a text file that belongs to root. */
export function textFile(path: string, lines: readonly string[], mode = 0o644): FileResource {
  const content = new TextEncoder().encode(`${lines.join('\n')}\n`)
  return { kind: 'file', path, content, mode, owner: {}, origin: ORIGIN }
}

/** Plans a shell script from its parts. Slurm runs scripts without a search path. */
export function scriptFile(path: string, ...parts: readonly string[]): FileResource {
  return textFile(
    path,
    ['#!/bin/sh', 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', ...parts],
    0o755,
  )
}

/**
 * Plans a command that runs soon after the apply and after every boot, and then repeatedly. No apply waits for it.
 * @param service - the lines of its `[Service]` section
 */
export function planTimer(unit: string, pauseSeconds: number, service: readonly string[]): readonly Resource[] {
  const path = `/etc/systemd/system/${unit}`
  const timer = ['[Timer]', 'OnActiveSec=5', `OnUnitInactiveSec=${pauseSeconds}`, 'AccuracySec=1']
  // The journal gets the command's output, but not every start and end.
  const quiet = ['SyslogLevel=notice', 'LogLevelMax=notice']
  return [
    textFile(`${path}.service`, ['[Service]', 'Type=oneshot', ...quiet, ...service]),
    textFile(`${path}.timer`, [...timer, '[Install]', 'WantedBy=timers.target']),
    { kind: 'service', unit: `${unit}.timer`, restartOn: [`${path}.timer`], stage: 'late', origin: ORIGIN },
  ]
}

/** Path of the file with our additions to a packaged unit. */
export function dropInOf(unit: string): string {
  return `/etc/systemd/system/${unit}.service.d/muster.conf`
}

/** `[Service]` lines that restart a daemon until it stays up, for example once a full disk has room again. */
export const KEEP_RUNNING = ['Restart=on-failure', 'RestartSec=5']

/** Returns a shell expression for a daemon's release as a number, such as 2205 for Slurm 22.05. */
export function releaseOf(daemon: 'slurmctld' | 'slurmd'): string {
  return `$(${daemon} -V | sed -E 's/^[^0-9]*([0-9]+)\\.([0-9]+).*/\\1\\2/')`
}
