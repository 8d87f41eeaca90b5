import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Secret } from '@muster/protocol/secret.ts'

/** The per-machine inputs of `writeMachineRoot`. */
export interface MachineRootOptions {
  readonly name: string
  readonly userData: Secret
}

/**
 * Writes a minimal root directory with the files that cloud-init would create. The VM agent then finds its name, ID and
 * user-data at the same paths as on a real machine.
 */
export async function writeMachineRoot(root: string, { name, userData }: MachineRootOptions): Promise<void> {
  const instanceData = { v1: { instance_id: name, local_hostname: name, public_ssh_keys: [] } }
  const files: Readonly<Record<string, string>> = {
    'etc/hostname': `${name}\n`,
    'etc/os-release': 'ID=muster-process\nVERSION_ID=1\nPRETTY_NAME="Muster process machine"\n',
    'etc/passwd': 'root:x:0:0:root:/root:/bin/sh\n',
    'etc/group': 'root:x:0:\n',
    'run/cloud-init/instance-data.json': JSON.stringify(instanceData),
    'var/lib/cloud/instance/user-data.txt': userData.reveal(),
  }
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(root, path)), { recursive: true, mode: 0o755 })
    await writeFile(join(root, path), text, { mode: path.endsWith('user-data.txt') ? 0o600 : 0o644 })
  }
}
