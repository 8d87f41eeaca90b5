import { mkdir, readdir, readFile, rename, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import { isInstanceName, isVolumeName } from '../../cloud/instance-name.ts'
import {
  type CloudVolumes,
  VOLUME_FOLDERS,
  type Volume,
  type VolumeTags,
  volumeOperations,
} from '../../cloud/volumes.ts'

/** Content of `volume.json` in a volume's folder. If the file is missing, the volume does not exist. */
interface VolumeFile {
  readonly tags: VolumeTags
  /** Only reported. A folder has no size limit. */
  readonly sizeGiB: number
  readonly createdAt: number
}

const FORMAT = storedFormat(
  'process-cloud/volume',
  Type.Unsafe<VolumeFile>(Type.Object({ tags: Type.Object({}), sizeGiB: Type.Number(), createdAt: Type.Number() })),
  {
    recovery: 'Restore it from a backup. The volume\'s files are in the folder "data" beside it.',
  },
)

/** Folder volumes, and the step that the deletion of a machine needs. */
export interface FolderVolumes {
  readonly volumes: CloudVolumes
  /** Detaches all volumes of a machine. Its folder must not be deleted before. */
  detachAll(instance: string): Promise<void>
}

/**
 * Volumes that are folders. A detached volume's data is in `volumes/ID/data`. Attaching moves it into the machine's
 * root, because mounting needs privileges and the VM agent follows no link out of its root. The move is atomic, so
 * the data is always in exactly one location.
 *
 * @param folder - parent of all machine folders
 * @param isMachine - whether a machine exists
 */
export function createFolderVolumes(
  folder: string,
  isMachine: (instance: string) => Promise<boolean>,
  clock: Clock,
): FolderVolumes {
  const folderOf = (id: string) => join(folder, 'volumes', id)
  const fileOf = (id: string) => join(folderOf(id), 'volume.json')
  const mountsOf = (instance: string) => join(folder, instance, 'root', VOLUME_FOLDERS)
  const moveOut = (id: string, instance: string) => move(join(mountsOf(instance), id), join(folderOf(id), 'data'))

  const readVolumeFile = async (id: string) => {
    const text = isVolumeName(id) ? await readFile(fileOf(id), 'utf8').catch(ignoreMissing) : undefined
    return decodeStored(FORMAT, text, fileOf(id))
  }
  const get = async (id: string): Promise<Volume | undefined> => {
    const file = await readVolumeFile(id)
    if (file === undefined) return undefined
    const common = { id, ...file, zone: undefined, isShareable: false }
    for (const instance of (await readdir(folder)).filter(isInstanceName)) {
      if (!(await exists(join(mountsOf(instance), id)))) continue
      const access = { type: 'folder', path: `${VOLUME_FOLDERS}/${id}` } as const
      return { ...common, state: 'ready', attachments: [{ instance, state: 'attached', access }] }
    }
    if (await exists(join(folderOf(id), 'data'))) return { ...common, state: 'ready', attachments: [] }
    return { ...common, state: 'failed', error: 'its data folder is missing', attachments: [] }
  }

  return {
    async detachAll(instance) {
      for (const id of (await readdir(mountsOf(instance)).catch(ignoreMissing)) ?? []) {
        if (isVolumeName(id)) await moveOut(id, instance)
      }
    },
    volumes: volumeOperations({
      isCreateRepeatable: true,
      catalog: async () => ({ price: undefined, quota: { volumes: undefined, sizeGiB: undefined } }),
      async create({ tags, sizeGiB }) {
        const id = tags.name
        if ((await readVolumeFile(id)) !== undefined) return id
        await mkdir(folderOf(id), { recursive: true, mode: 0o700 })
        await mkdir(join(folderOf(id), 'data'), { recursive: true, mode: 0o755 })
        await replaceFile(fileOf(id), JSON.stringify({ tags, sizeGiB, createdAt: clock.now() }))
        return id
      },
      get,
      async list() {
        const ids = (await readdir(join(folder, 'volumes')).catch(ignoreMissing)) ?? []
        return (await Promise.all(ids.map(get))).filter((volume) => volume !== undefined)
      },
      async attach({ id }, instance) {
        if (!(await isMachine(instance))) throw new CloudError('invalid', `There is no machine ${instance}`)
        await move(join(folderOf(id), 'data'), join(mountsOf(instance), id))
      },
      detach: ({ id }, instance) => moveOut(id, instance),
      grow: ({ id, tags, createdAt }, sizeGiB) => replaceFile(fileOf(id), JSON.stringify({ tags, sizeGiB, createdAt })),
      async delete({ id }) {
        // The data goes first, so that an interrupted deletion leaves a volume that can be deleted again.
        await rm(join(folderOf(id), 'data'), { recursive: true, force: true })
        await rm(folderOf(id), { recursive: true, force: true })
      },
    }),
  }
}

async function move(from: string, to: string): Promise<void> {
  try {
    await mkdir(dirname(to), { recursive: true })
    await rename(from, to)
  } catch (cause) {
    throw new CloudError('unavailable', `Cannot move the volume's folder: ${messageOf(cause)}`, { cause })
  }
}

async function exists(path: string): Promise<boolean> {
  return (await stat(path).catch(ignoreMissing)) !== undefined
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT' && error.code !== 'ENOTDIR') throw error
}
