import { rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { openMeshStorage } from '../../src/storage/open-mesh-storage.ts'
import type { TokenEntry } from '../../src/trust/join-token.ts'
import { START } from '../trust/cluster.ts'
import { lifeOf } from './token-lives.ts'

/** Writes to a small file system that fills up and is then freed, and prints the results. */
const index = process.argv[2] ?? ''
const parts = { clock: { now: () => START }, random: systemRandom, log: silentLog }
const folder = join(index, 'mesh')
const storage = await openMeshStorage(folder, parts)
const journal = await storage.journal()
await journal.load()
await storage.saveDocuments({ certificate: 'old.old.old' })

const filler = join(index, 'filler')
for (const size of [65_536, 4096, 1]) fill(size)
const reported: TokenEntry[] = []
let rejected: TokenEntry | undefined
let code = 'none'
for (let slot = 0; rejected === undefined && slot < 200; slot++) {
  for (const entry of lifeOf(slot, true)) {
    if (rejected !== undefined) break
    await journal.append(entry).then(
      () => reported.push(entry),
      (error: { code: string }) => {
        rejected = entry
        code = error.code
      },
    )
  }
}
const saved = await storage.saveDocuments({ certificate: 'new.new.new' }).then(
  () => 'saved',
  (error: { code: string; hint: string }) => `${error.code}: ${error.hint}`,
)
const whileFull = (await openMeshStorage(folder, parts)).documents().certificate
const freeWhileFull = statfsSync(index).bavail
rmSync(filler)

const [last] = lifeOf(1000, false)
if (last !== undefined) await journal.append(last)
await storage.saveDocuments({ certificate: 'new.new.new' })
const after = await openMeshStorage(folder, parts)
const found = await (await after.journal()).load()
const expected = [...reported, last]
const withRejected = [...reported, rejected, last]
const isAsReported = [expected, withRejected].some((list) => JSON.stringify(list) === JSON.stringify(found))
const { certificate } = after.documents()
process.stdout.write(
  JSON.stringify({ code, saved, whileFull, freeWhileFull, isAsReported, certificate, reported: reported.length }),
)

function fill(size: number): void {
  try {
    for (;;) writeFileSync(filler, new Uint8Array(size).fill(1), { flag: 'a' })
  } catch {
    // The disk is full for chunks of this size.
  }
}
