import { DRAIN_REASON } from '@muster/contexts/plugins/slurm/layout.ts'
import type { RunningProcess } from '@muster/vm-agent/machine/running-programs.ts'

/** One worker and its part of the queue, which always has pending jobs. Commands are those of the real batch system. */
export interface ModelWorker {
  /** Starts or restarts the daemon, as its unit does. @param isDraining - whether the draining file exists */
  startDaemon(isDraining: boolean): void
  /** Ends all processes. It is called only without a job. */
  powerOff(): void
  /** Returns the worker to service behind the agent's back. */
  resume(): void
  /** Whether the queue would start a job here now. */
  acceptsJobs(): boolean
  /** Lets the daemon register, and finish a peaceful shutdown. */
  step(): void
  processes(): readonly RunningProcess[]
  run(argv: readonly string[]): string | undefined
  hasJob: boolean
}

const processesOf = (names: readonly string[]) => names.map((name, index) => ({ name, pid: 10 + index, parent: 1 }))

/** A dynamic node of Slurm. */
export function createSlurmWorker(): ModelWorker {
  let node: { isDrained: boolean; reason: string } | undefined
  let daemon: { readonly registersDrained: boolean } | undefined
  const formatNode = ({ isDrained, reason }: NonNullable<typeof node>) => {
    const [busy, idle] = isDrained ? ['draining', 'drained'] : ['allocated', 'idle']
    return `${worker.hasJob ? `${busy} 1/0/0/1` : `${idle} 0/1/0/1`} ${reason}`
  }
  const setState = (isDrained: boolean) => {
    node &&= { isDrained, reason: isDrained ? DRAIN_REASON : 'none' }
  }
  const worker: ModelWorker = {
    hasJob: false,
    startDaemon(isDraining) {
      if (isDraining) setState(true)
      daemon = { registersDrained: isDraining }
    },
    powerOff() {
      daemon = undefined
    },
    resume: () => setState(false),
    acceptsJobs: () => daemon !== undefined && node?.isDrained === false,
    step() {
      if (daemon !== undefined) node ??= { isDrained: daemon.registersDrained, reason: 'none' }
    },
    processes: () => processesOf([...(daemon ? ['slurmd'] : []), ...(worker.hasJob ? ['slurmstepd'] : [])]),
    run(argv) {
      if (argv[0] === 'sinfo') return node === undefined ? '' : formatNode(node)
      if (argv[0] === 'scontrol') setState(argv.includes('State=DRAIN'))
      if (argv.join(' ') === 'systemctl stop slurmd') worker.powerOff()
      return ''
    },
  }
  return worker
}

/** An execute node of HTCondor. */
export function createCondorWorker(): ModelWorker {
  let master: { startd: 'on' | 'leaving' | 'off'; readonly mayStart: boolean } | undefined
  const worker: ModelWorker = {
    hasJob: false,
    startDaemon(isDraining) {
      // A restart would end the job, so none is made.
      if (!worker.hasJob) master = { startd: 'on', mayStart: !isDraining }
    },
    powerOff() {
      master = undefined
    },
    resume() {
      if (master?.startd === 'off') master.startd = 'on'
    },
    acceptsJobs: () => master?.startd === 'on' && master.mayStart,
    step() {
      if (master?.startd === 'leaving' && !worker.hasJob) master.startd = 'off'
    },
    processes: () =>
      processesOf([
        ...(master ? ['condor_master'] : []),
        ...(master && master.startd !== 'off' ? ['condor_startd'] : []),
        ...(worker.hasJob ? ['condor_starter'] : []),
      ]),
    run([program]) {
      if (program === 'condor_off' && master?.startd === 'on') master.startd = 'leaving'
      if (program === 'systemctl') worker.powerOff()
      return ''
    },
  }
  return worker
}
