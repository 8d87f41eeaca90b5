import { spawn } from 'node:child_process'
import { once, setMaxListeners } from 'node:events'
import { readdir } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { addAbortSignal, PassThrough, pipeline } from 'node:stream'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { portableRsyncOptions } from '@muster/runtime/workstation/platform.ts'
import type { ComputerDeps } from '../deps.ts'
import { readStore } from '../laptop/local-state.ts'
import type { Connection } from './connection-types.ts'
import { createSession } from './session.ts'
import { findStoppedBatchSystem, isDiskFull, type ProgramRequest, start, summarizeErrors } from './transport.ts'

/** The name of the cluster whose login node is this computer. */
export const LOCALHOST = 'localhost'

/**
 * Stands in for ssh. It takes a host, which becomes `$0`, and the words of a command, which runs in the home. It has no
 * single quotes, because it is quoted with those for rsync.
 */
const LOGIN = [
  '[ -z "$MUSTER_LOGIN" ] || . "$MUSTER_LOGIN"',
  'unset MUSTER_LOGIN TMPDIR',
  'export USER="$(id -un)"',
  'cd && eval "exec $*"',
].join('; ')

/** What a site's modules set so that its batch commands work. Jobs inherit these, so no other variable is passed. */
const BATCH_VARIABLES = ['SLURM_CONF', 'SLURM_CONF_SERVER', 'SLURM_CLUSTERS', 'CONDOR_CONFIG', 'LD_LIBRARY_PATH']

type Computer = Pick<ComputerDeps, 'environment'>

const loginsFolder = ({ environment }: Computer) => join(environment.configFolder, 'logins')

/**
 * Lists the clusters that run entirely on this computer, as the demo's does. Each has a shell script in the
 * configuration's `logins` folder, which sets its HOME and PATH.
 */
export function listLoginScripts(deps: Computer): Promise<readonly string[]> {
  return readdir(loginsFolder(deps)).catch(() => [])
}

/** Whether a cluster is reached without ssh. */
export async function isLocalCluster(deps: Computer, host: string): Promise<boolean> {
  return host === LOCALHOST || (await listLoginScripts(deps)).includes(host)
}

/** Connects to a cluster for which `isLocalCluster` is true. */
export function openLocalConnection(deps: ComputerDeps, host: string): Connection {
  const { variables, hostname } = deps.environment
  const childEnv = {
    ...deps.environment.childEnv,
    ...Object.fromEntries(BATCH_VARIABLES.flatMap((name) => (variables[name] ? [[name, variables[name]]] : []))),
    ...(host !== LOCALHOST && { MUSTER_LOGIN: join(loginsFolder(deps), host) }),
  }
  const withLogin = { ...deps, environment: { ...deps.environment, childEnv } }

  async function execute(program: 'sh' | 'rsync', args: readonly string[], request: ProgramRequest): Promise<void> {
    const { code, errors } = await start(withLogin, program, args, request)
    if (code !== 0) throw explainFailure(host, code, summarizeErrors(errors) || `${program} exited with ${code}`)
  }

  const inShell: Connection['execute'] = (command, request) => execute('sh', ['-c', LOGIN, host, command], request)
  const session = createSession({
    host,
    signal: deps.signal,
    readStore: () => readStore(deps, host),
    execute: inShell,
    explain: (reason) => explainFailure(host, 1, reason),
  })

  return {
    host,
    isKeyRefused: () => false,
    formatCommand: (command) => command,
    call: session.call,
    execute: inShell,
    rsync: (args, request) =>
      execute('rsync', [...portableRsyncOptions(deps.environment), '-e', `sh -c '${LOGIN}'`, ...args], request),
    async session(command, signal) {
      const env = { ...childEnv, TERM: variables['TERM'] }
      await once(spawn('sh', ['-c', LOGIN, host, command], { env, stdio: 'inherit', signal }), 'exit')
    },
    async forward({ local, node, remote }, signal) {
      if (host !== LOCALHOST || node === LOCALHOST || node.split('.')[0] === hostname.split('.')[0])
        return await forwardToLoopback(local, remote, signal)
      const options = ['-oBatchMode=yes', '-oStrictHostKeyChecking=accept-new', '-oForwardAgent=no', '-oForwardX11=no']
      const tunnel = ['-oExitOnForwardFailure=yes', '-oStreamLocalBindUnlink=yes', `-L${local}:127.0.0.1:${remote}`]
      // Unlike -N, cat ends when standard input closes, so the tunnel cannot outlive a killed CLI.
      const { errors } = await start(deps, 'ssh', [...options, ...tunnel, '--', node, 'cat'], {
        signal,
        input: new PassThrough(),
      })
      const code = /Permission denied|Host key verification failed/.test(errors) ? 'job-failed' : 'cluster-unreachable'
      throw new CliError(code, `The tunnel to ${node} has closed. ${summarizeErrors(errors)}`.trim(), {
        hint: `Check that "ssh ${node}" works without a password while your job runs there.`,
      })
    },
    [Symbol.asyncDispose]: async () => session.close(),
  }
}

/** The exit codes of rsync and of `start` for a program that a signal has ended. */
const INTERRUPTED = [20, 255]

function explainFailure(host: string, code: number, reason: string): CliError {
  // Ctrl-C may reach the child first. As after a lost connection, the job is unaffected and the call can be repeated.
  if (INTERRUPTED.includes(code)) {
    return new CliError('cluster-unreachable', `A command on ${host} was interrupted: ${reason}`, {
      hint: 'Try again. Jobs that were submitted keep running.',
    })
  }
  const stopped = findStoppedBatchSystem(reason)
  if (stopped !== undefined)
    return new CliError('job-failed', `${stopped.name} does not respond on ${host}`, { hint: 'Try again in a minute.' })
  return new CliError('job-failed', `A command on ${host} failed: ${reason}`, {
    hint: isDiskFull(reason)
      ? 'Free some space, for example in ~/muster-runs, or choose another disk with --runs-folder.'
      : undefined,
  })
}

/** Passes the connections to a Unix socket on to a port of this computer. @throws the signal's reason */
async function forwardToLoopback(path: string, port: number, signal: AbortSignal): Promise<void> {
  const server = createServer((client) => {
    pipeline(addAbortSignal(signal, client), connect(port, '127.0.0.1'), client, () => undefined)
  })
  // There is one listener for each connection.
  setMaxListeners(0, signal)
  await once(server.listen({ path, signal }), 'listening', { signal })
  await aborted(signal)
  signal.throwIfAborted()
}
