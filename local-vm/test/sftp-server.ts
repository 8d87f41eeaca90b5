import { pipeline } from 'node:stream/promises'
import { serveFolder } from '../src/vm/sftp/serve-folder.ts'

/** `sftp-server.ts FOLDER`: serves a folder on the standard streams, for `sftp -D`. */
await pipeline(serveFolder(process.argv[2] ?? '', process.stdin), process.stdout)
