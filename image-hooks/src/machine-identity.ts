import type { ImageTree } from './image-tree.ts'
import { PATHS } from './layout.ts'

/** Machine-specific data that must not be in an image, because every machine created from it would share it. */
export interface IdentityNote {
  readonly path: string
  readonly what: string
  readonly hint: string
  /** Whether `install --reset` removes it. */
  readonly isReset: boolean
}

const MAX_BYTES = 4096
const RESET_HINT = 'Run "muster-agent install --reset" as the last step of the image build to remove it.'

/** Finds machine-specific files, which are expected on a running machine but not in an image. */
export async function findIdentity(tree: ImageTree): Promise<readonly IdentityNote[]> {
  const notes: IdentityNote[] = []
  const state = await tree.names(PATHS.state)
  if (state.length > 0) {
    notes.push({
      path: PATHS.state,
      what: `agent state (${state.slice(0, 5).join(', ')}${state.length > 5 ? ', …' : ''})`,
      hint: RESET_HINT,
      isReset: true,
    })
  }
  if (await hasMachineId(tree)) {
    notes.push({ path: PATHS.machineId, what: 'a machine ID', hint: RESET_HINT, isReset: true })
  }
  if ((await tree.entry(PATHS.join)) !== undefined) {
    notes.push({
      path: PATHS.join,
      what: 'a cluster join token',
      hint: 'Keep it only in private images.',
      isReset: false,
    })
  }
  if ((await tree.entry('/var/lib/cloud/instance')) !== undefined) {
    notes.push({
      path: '/var/lib/cloud/instance',
      what: 'cloud-init instance data',
      hint: 'Run "cloud-init clean" to remove it.',
      isReset: false,
    })
  }
  return notes
}

/** Removes the agent's state and the machine ID. systemd generates a new ID on the next boot. */
export async function resetIdentity(tree: ImageTree): Promise<readonly string[]> {
  const gone: string[] = []
  for (const { path, isReset } of await findIdentity(tree)) {
    if (!isReset) continue
    // Truncate rather than delete: without the file, systemd treats the next boot as the first boot.
    if (path === PATHS.machineId) await tree.write(path, new Uint8Array(), 0o444)
    else await tree.empty(path)
    gone.push(path)
  }
  return gone
}

async function hasMachineId(tree: ImageTree): Promise<boolean> {
  if ((await tree.entry(PATHS.machineId))?.kind !== 'file') return false
  const text = new TextDecoder().decode(await tree.read(PATHS.machineId, MAX_BYTES)).trim()
  return text !== '' && text !== 'uninitialized'
}
