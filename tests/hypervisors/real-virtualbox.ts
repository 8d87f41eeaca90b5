import { statSync } from 'node:fs'
import { startProgram } from '../program.ts'
import { debianTree } from '../trees/debian-tree.ts'
import { VIRTUALBOX } from '../trees/recipe.ts'
import { until } from '../until.ts'

/** How a call of VBoxManage ended. */
export interface VBoxResult {
  readonly isOk: boolean
  readonly output: string
}

/** A VBoxManage with an empty registry. Disposing of it ends all its processes. */
export interface VBox extends AsyncDisposable {
  run(...args: readonly string[]): Promise<VBoxResult>
}

const SANDBOX = `mount --bind -o ro "$0" "$0"
mount -t tmpfs tmp "$0/tmp"
mount -t proc proc "$0/proc"
mount --rbind /dev "$0/dev"
mkdir -p "$0$1"
mount --bind "$1" "$0$1"
echo ready
cat # Not exec, because process 1 must reap the daemons.
exit`

/** Runs Debian's VirtualBox in its tree. @param folder - the only folder that it sees, below /tmp; it runs as the owner */
export async function startRealVirtualBox(folder: string): Promise<VBox> {
  const tree = await debianTree(VIRTUALBOX)
  const namespaces = ['--mount', '--net', '--pid', '--kill-child']
  const sandbox = startProgram('unshare', [...namespaces, 'sh', '-ec', SANDBOX, tree, folder], { isStdinOpen: true })
  await until('the sandbox of VirtualBox', () => sandbox.stdout() || undefined)
  const { uid, gid } = statSync(folder)
  const ns = `/proc/${sandbox.pid}/ns`
  const enter = [
    [`--mount=${ns}/mnt`, `--net=${ns}/net`, `--pid=${ns}/pid_for_children`],
    ['/usr/sbin/chroot', `--userspec=${uid}:${gid}`, tree],
    ['env', '-i', 'HOME=/tmp', 'VBOX_USER_HOME=/tmp/registry', 'USER=ada', 'LC_ALL=C.UTF-8'],
  ].flat()
  return {
    async run(...args) {
      // Debian's wrapper adds the warning about the kernel module, but is slow, and works only for users of the tree.
      const program = uid === 0 && args[0] === '--version' ? '/usr/bin/VBoxManage' : '/usr/lib/virtualbox/VBoxManage'
      const { code, stdout, stderr } = await startProgram('nsenter', [...enter, program, ...args]).ended
      return { isOk: code === 0, output: stdout + stderr }
    },
    async [Symbol.asyncDispose]() {
      await sandbox.stop('SIGKILL')
    },
  }
}

/** Returns what `showvminfo` says about a VM, which is nothing if it is unknown. */
export async function settingsOf(vbox: VBox, vm: string): Promise<Readonly<Record<string, string>>> {
  const { output } = await vbox.run('showvminfo', vm, '--machinereadable')
  return Object.fromEntries([...output.matchAll(/^"?([^"=\n]+)"?="?(.*?)"?$/gm)].map(([, key, value]) => [key, value]))
}
