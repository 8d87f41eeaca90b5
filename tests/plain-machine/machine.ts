import { chmodSync, chownSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { findFreePort } from '@muster/runtime/http/free-port.ts'
import type { Need } from '../needs/catalog.ts'
import { outputOf, type RunningProgram, startMuster, startProgram } from '../program.ts'
import { until } from '../until.ts'

/** What {@link startPlainMachine} needs. */
export const PLAIN_MACHINE_NEEDS: Need[] = ['root', 'namespaces', 'ssh', 'sshd', 'rsync', 'python3']

/** A virtual environment on the PATH of the tests would become the software of every job. */
const LAPTOP_PATH = [dirname(process.execPath), '/usr/bin']
const UIDS = { root: 0, emmy: 4741, bob: 4742 } as const
type User = keyof typeof UIDS

/** A machine with a real sshd on loopback and no batch system, and a laptop on which `ssh gpubox` logs in as emmy. */
export interface PlainMachine extends AsyncDisposable {
  readonly port: number
  /** The laptop's home, which the machine's ordinary users cannot enter, and its variables. */
  readonly home: string
  readonly env: Readonly<Record<string, string>>
  /** A folder at the front of the machine's PATH. */
  readonly bin: string
  homeOf(user: User): string
  /** Creates a folder on the laptop, and returns its path. */
  project(files?: Readonly<Record<string, string>>): string
  /** Starts `muster` in a folder of the laptop. */
  muster(folder: string, ...args: readonly string[]): RunningProgram
  /** Runs a shell command on the machine, and returns its output. */
  run(command: string, user?: User): Promise<string>
  /** Kills all its processes at once, and starts it again. Process IDs then repeat. */
  reboot(): Promise<void>
}

/** Starts the machine in namespaces of its own. */
export async function startPlainMachine(): Promise<PlainMachine> {
  await using stack = new AsyncDisposableStack()
  // The machine gets an empty /var/tmp, so this must not follow TMPDIR.
  const folder = mkdtempSync('/tmp/muster-plain-')
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  chmodSync(folder, 0o755)
  const [home, bin, key] = [join(folder, 'laptop'), join(folder, 'bin'), join(folder, 'key')]
  const homeOf = (user: string) => join(folder, user)
  const port = await findFreePort()
  await outputOf(startProgram('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', key]))
  mkdirSync(bin)
  mkdirSync(home, { mode: 0o700 })
  for (const [user, uid] of Object.entries(UIDS)) {
    mkdirSync(homeOf(user), { mode: 0o700 })
    chownSync(homeOf(user), uid, uid)
  }
  const accounts = Object.entries(UIDS).map(([user, uid]) => `${user}:*:${uid}:${uid}::${homeOf(user)}:/bin/bash\n`)
  const profile = `export PATH=${bin}:/usr/bin:/bin\n`
  writeFiles(folder, {
    ...Object.fromEntries(Object.keys(UIDS).map((user) => [`${user}/.profile`, profile])),
    passwd: accounts.join('') + readFileSync('/etc/passwd', 'utf8').replace(/^root:.*\n/m, ''),
    sshd_config: `ListenAddress 127.0.0.1:${port}
      HostKey ${key}
      AuthorizedKeysFile ${key}.pub
      StrictModes no
      SetEnv MUSTER_LOCK_NAMESPACE=${basename(folder)} PATH=${bin}:/usr/bin:/bin\n`,
    'laptop/.ssh/config': `Host gpubox
        HostName 127.0.0.1
        Port ${port}
      Host *
        User emmy
        IdentityFile ${key}
        UserKnownHostsFile ${home}/.ssh/known_hosts
        StrictHostKeyChecking accept-new\n`,
  })

  async function boot(): Promise<RunningProgram> {
    const apart = ['--mount', '--uts', '--pid', '--fork', '--kill-child', '--mount-proc']
    const started = startProgram('unshare', [...apart, 'sh', join(import.meta.dirname, 'machine.sh'), folder])
    await until('sshd', () => {
      if (started.child.exitCode !== null) throw new Error(`The machine did not start:\n${started.stderr()}`)
      return started.stderr().includes('Server listening') || undefined
    })
    return started
  }
  let init = await boot()
  stack.defer(async () => void (await init.stop('SIGKILL')))

  const env = { HOME: home, XDG_CONFIG_HOME: '', XDG_STATE_HOME: '', MUSTER_SERVER: '', MUSTER_CLUSTER: 'gpubox' }
  const started = stack.move()
  return {
    ...{ port, home, env, bin, homeOf },
    project(files = {}) {
      const project = mkdtempSync(join(home, 'project-'))
      writeFiles(project, files)
      return project
    },
    muster(cwd, ...args) {
      const program = startMuster('muster', args, { cwd, env, path: LAPTOP_PATH })
      started.defer(async () => void (await program.stop('SIGKILL')))
      return program
    },
    run: (command, user = 'emmy') =>
      outputOf(startProgram('ssh', ['-F', join(home, '.ssh/config'), `${user}@gpubox`, command])),
    async reboot() {
      await init.stop('SIGKILL')
      init = await boot()
    },
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  }
}

function writeFiles(folder: string, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text)
  }
}
