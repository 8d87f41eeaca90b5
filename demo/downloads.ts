import { join } from 'node:path'
import { CHECKOUT } from './checkout.ts'
import { type RunningProgram, startProgram } from './program.ts'

const PUBLISHER = join(CHECKOUT, 'packaging/src/release/publish-checkout.ts')

/** Builds the programs that the coordinator hands out from `FOLDER/release`. The demo works without them. */
export function startBuildingDownloads(folder: string, write: (line: string) => void): RunningProgram {
  let reason: string | undefined
  const program = startProgram({
    program: process.execPath,
    args: [PUBLISHER, folder],
    onError(line) {
      reason ??= /^\w*Error\b.*?: (.*)/.exec(line)?.[1]
    },
  })
  void program.ended.then((code) => {
    if (code !== 0 && code !== null) write(`The pages offer no downloads: ${reason ?? 'their build failed'}`)
  })
  return program
}
