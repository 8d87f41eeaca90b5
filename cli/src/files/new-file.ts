import { existsSync } from 'node:fs'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { createFile } from '@muster/runtime/files/durable-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'

/** Fails early if the `--out` file exists, before any resource is created. @throws {CliError} bad-file */
export function requireNewFile(file: string | undefined): void {
  if (file !== undefined && existsSync(file)) throw unwritable(file, 'it already exists')
}

/** Writes a new file that only its owner can read. @throws {CliError} bad-file */
export async function writeNewFile(file: string, content: string | Uint8Array): Promise<void> {
  await createFile(file, content).catch((cause: unknown) => {
    throw unwritable(file, messageOf(cause), cause)
  })
}

function unwritable(file: string, reason: string, cause?: unknown): CliError {
  return new CliError('bad-file', `Cannot write ${file}: ${reason}`, {
    hint: 'Choose a file that does not exist yet, and try again.',
    ...(cause === undefined ? {} : { cause }),
  })
}
