import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { secretLines } from '../auth/read-secret.ts'
import type { CliDeps } from '../deps.ts'
import { rememberSecretFile } from '../files/secret-files.ts'
import { readBytes } from '../files/text-file.ts'

const MAX_SECRET_FILE_BYTES = 8192

/** Parses a value of `--secret-file`. The error does not repeat it, because it may be the secret. @throws {CliError} usage */
export function parseSecretFlag(assignment: string): { readonly name: string; readonly file: string } {
  const [, name, file] = /^([a-z0-9-]{1,63})=(.+)$/.exec(assignment) ?? []
  if (name === undefined || file === undefined) throw new CliError('usage', '--secret-file expects NAME=FILE')
  return { name, file }
}

/** Reads `--secret-file` values from files, so that they never appear in an argument list. @throws {CliError} bad-file */
export async function readSecrets(deps: CliDeps, assignments: readonly string[]): Promise<Record<string, string>> {
  const secrets = new Map<string, string>()
  for (const { name, file } of assignments.map(parseSecretFlag)) {
    const bytes = await readBytes(deps.terminal, file, MAX_SECRET_FILE_BYTES).catch((cause: unknown) => {
      // The usual message would repeat the file name, which may be the secret itself.
      if (!(cause instanceof CliError)) throw cause
      throw new CliError('bad-file', `Cannot read the file for the secret "${name}"`, {
        hint: '--secret-file takes the name of a file, or "-" for standard input, and not the value.',
      })
    })
    await rememberSecretFile(deps, file)
    secrets.set(name, secretLines(bytes, file, MAX_SECRET_FILE_BYTES)('secret').reveal())
  }
  return Object.fromEntries(secrets)
}
