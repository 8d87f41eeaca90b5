// Prints the names of the volumes that are in use on a machine with made-up devices. See `runInNamespaces`.
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { isVolumeInUse } from '../../src/storage/volume-use.ts'
import { hideFolder } from '../run-in-namespaces.ts'

hideFolder('/dev')
hideFolder('/proc')
mkdirSync('/dev/disk/by-id', { recursive: true })
writeFileSync('/dev/free', '')
// A loop of links cannot be opened, like a mounted device.
symlinkSync('busy', '/dev/busy')
for (const state of ['free', 'busy']) symlinkSync(`/dev/${state}`, `/dev/disk/by-id/virtio-${state}`)

const sources = {
  'busy, at the path of a free disk': { type: 'device', serial: 'busy', path: '/dev/free' },
  'free, at the path of a busy disk': { type: 'device', serial: 'free', path: '/dev/busy' },
  'free, without a serial number': { type: 'device', path: '/dev/free' },
  gone: { type: 'device', serial: 'gone' },
  'a folder whose mounts are unknown': { type: 'folder', path: '/mnt' },
} as const
const used: string[] = []
for (const [id, source] of Object.entries(sources)) if (await isVolumeInUse({ id, source })) used.push(id)
process.stdout.write(JSON.stringify(used))
