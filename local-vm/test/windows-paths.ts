// Serves a folder with Windows's rules for paths, and prints which names are denied. Arguments: the folder, then the names.
import { syncBuiltinESMExports } from 'node:module'
import path from 'node:path'
import { Readable } from 'node:stream'
import { encodePacket, readPackets } from '../src/vm/sftp/packets.ts'
import { isInside, serveFolder } from '../src/vm/sftp/serve-folder.ts'

const [LSTAT, PERMISSION_DENIED] = [7, 3]
const [folder = '', ...names] = process.argv.slice(2)

Object.assign(path, { ...path.win32, posix: { ...path.posix } })
syncBuiltinESMExports()

const requests = names.map((name, id) => encodePacket(LSTAT, [id, name]))
const denied: unknown[] = []
for await (const response of readPackets(serveFolder(folder, Readable.from(requests)))) {
  const name = names[response.uint32()]
  if (response.uint32() === PERMISSION_DENIED) denied.push(name)
}
process.stdout.write(JSON.stringify({ isOtherDriveInside: isInside('C:\\work', 'D:\\keys'), denied }))
