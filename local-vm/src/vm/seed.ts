import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { SEED_FILE } from '@muster/clouds/hypervisors/hypervisor.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { createSeedImage } from '@muster/runtime/files/seed-image.ts'
import { generateSshKey } from '@muster/runtime/workstation/ssh-keygen.ts'
import type { VmDeps } from '../deps.ts'
import type { AgentProgram } from './agent-program.ts'
import type { Vm } from './vm-folder.ts'
import { HOST_KEY_ALIAS, KNOWN_HOSTS_FILE, LOGIN_KEY_FILE } from './vm-ssh.ts'

/** The label by which cloud-init's NoCloud source finds a seed. */
const LABEL = 'cidata'
const MOUNT_POINT = '/run/muster-seed'

/** Generates a VM's ssh keys, and the seed that carries them and the agent. It has nothing of the context. */
export async function createSeed(deps: VmDeps, { folder, record }: Vm, agent: AgentProgram): Promise<void> {
  const [login, host] = await Promise.all([generateSshKey(deps), generateSshKey(deps)])
  await replaceFile(join(folder, LOGIN_KEY_FILE), login.privateKey)
  await replaceFile(join(folder, `${LOGIN_KEY_FILE}.pub`), `${login.publicKey}\n`)
  await replaceFile(join(folder, KNOWN_HOSTS_FILE), `${HOST_KEY_ALIAS} ${host.publicKey}\n`)
  const config = {
    // Cloud images disable root logins, and their default usernames differ.
    disable_root: false,
    ssh_keys: { ed25519_private: host.privateKey, ed25519_public: host.publicKey },
    ssh: { emit_keys_to_console: false },
    manage_etc_hosts: 'localhost',
    // sshd uses the first value that it reads, so a context that hardens it does not lock the CLI out.
    write_files: [{ path: '/etc/ssh/sshd_config.d/00-muster-vm.conf', content: 'PermitRootLogin prohibit-password\n' }],
  }
  const image = createSeedImage(LABEL, {
    'meta-data': JSON.stringify({
      'instance-id': Buffer.from(deps.random.bytes(16)).toString('hex'),
      'local-hostname': record.name,
      'public-keys': [login.publicKey],
    }),
    // The agent could take user-data for a context.
    'user-data': '',
    'vendor-data': `#cloud-config\n${JSON.stringify(config)}\n`,
    'muster-agent': await readFile(agent.path),
    'release-keys': agent.releaseKeys.join('\n'),
  })
  await replaceFile(join(folder, SEED_FILE), image)
}

/** The public key with which this computer logs in to a VM. */
export async function readLoginKey({ folder }: Vm): Promise<string> {
  return (await readFile(join(folder, `${LOGIN_KEY_FILE}.pub`), 'utf8')).trim()
}

/** A script that runs `muster-agent install` from the seed. @param options - quoted for the shell */
export function installFromSeed(options: string): string {
  // The seed has the host key, so it is mounted below a folder that only root can enter.
  return `mkdir -p -m 700 ${MOUNT_POINT} ${MOUNT_POINT}/files
seed=${MOUNT_POINT}/files
mountpoint -q $seed || mount -o ro -L ${LABEL} $seed
keys=; [ ! -s $seed/release-keys ] || keys="--release-key $seed/release-keys"
$seed/muster-agent install $keys ${options} >/dev/null
umount -l $seed`
}
