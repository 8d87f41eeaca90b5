import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { removeFile, replaceFile } from '@muster/runtime/files/durable-file.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { type Static, type TSchema, Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import { isInstanceName, isVolumeName } from '../../cloud/instance-name.ts'

const RECORD_FILE = 'record.json'

const MachineRecord = Type.Object({
  tags: Type.Object({ name: Type.String(), agent: Type.String() }),
  createdAt: Type.Number(),
  cpus: Type.Integer(),
  memoryMiB: Type.Integer(),
  hubPort: Type.Integer(),
  /** On this computer's loopback interface. */
  sshPort: Type.Integer(),
  /** Whether it ends with its QEMU process, so that a worker is replaced at once after a reboot of this computer. */
  isEphemeral: Type.Optional(Type.Boolean()),
})
/** A machine. Its name is its ID. */
export type MachineRecord = Static<typeof MachineRecord>

const VolumeRecord = Type.Object({
  tags: Type.Object({ name: Type.String(), agent: Type.String(), label: Type.String() }),
  createdAt: Type.Number(),
  /** The machine that it is attached to. */
  instance: Type.Optional(Type.String()),
})
/** A volume. Its name is its ID. */
export type VolumeRecord = Static<typeof VolumeRecord>

/** Resources with one folder each. A resource exists while its folder has a record, which is written last and removed first. */
export interface RecordStore<T> {
  folderOf(id: string): string
  /** @throws {CloudError} unavailable - the record is damaged, which must not look like a deletion */
  read(id: string): Promise<T | undefined>
  list(): Promise<readonly T[]>
  write(id: string, record: T): Promise<void>
  /** Removes the whole folder. */
  remove(id: string): Promise<void>
}

/** Everything that the driver stores. */
export interface Records {
  readonly machines: RecordStore<MachineRecord>
  readonly volumes: RecordStore<VolumeRecord>
}

/** Opens the records in the driver's folder, without creating anything. */
export function openRecords(folder: string): Records {
  return {
    machines: openStore(join(folder, 'machines'), MachineRecord, isInstanceName),
    volumes: openStore(join(folder, 'volumes'), VolumeRecord, isVolumeName),
  }
}

function openStore<S extends TSchema>(
  parent: string,
  schema: S,
  isId: (text: string) => boolean,
): RecordStore<Static<S>> {
  const folderOf = (id: string) => {
    if (!isId(id)) throw new CloudError('invalid', `"${id}" is not a valid name`)
    return join(parent, id)
  }
  const read = async (id: string): Promise<Static<S> | undefined> => {
    if (!isId(id)) return undefined
    const path = join(folderOf(id), RECORD_FILE)
    const text = await readFile(path, 'utf8').catch((error: unknown) => {
      if (systemCode(error) !== 'ENOENT') throw error
    })
    if (text === undefined) return undefined
    const record = decodeJson(schema, text)
    if (record !== undefined) return record
    throw new CloudError('unavailable', `${path} is damaged`, { hint: 'Restore it, or move its folder away.' })
  }
  return {
    folderOf,
    read,
    async list() {
      const records: Static<S>[] = []
      for (const id of await namesIn(parent)) {
        const record = await read(id)
        if (record !== undefined) records.push(record)
      }
      return records
    },
    write: (id, record) => replaceFile(join(folderOf(id), RECORD_FILE), JSON.stringify(record)),
    async remove(id) {
      await removeFile(join(folderOf(id), RECORD_FILE))
      await rm(folderOf(id), { recursive: true, force: true })
    },
  }
}
