import { join } from 'node:path'
import { noRetiredWords } from '../architecture/retired-words.ts'
import { readSources } from '../architecture/source.ts'

/** A step of `npm run check`: lists the identifiers and file names that contain a retired word. */
const findings = readSources(join(import.meta.dirname, '../..')).flatMap((file) => noRetiredWords(file))
for (const { path, line, message } of findings) console.log(`${path}:${line}: ${message}`)
process.exitCode = findings.length === 0 ? 0 : 1
