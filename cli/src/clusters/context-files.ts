import { realpath, stat } from 'node:fs/promises'
import { join, sep } from 'node:path'
import { type ContextFiles, parseContextFile } from '@muster/clusters/definition/context-files.ts'
import { locateInClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import { isSealed } from '@muster/contexts/context/seal.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { checkContext, isValid, reportDiagnostics } from '../contexts/check-context.ts'
import type { CliDeps } from '../deps.ts'
/** The context files of a definition. */
export interface ReadContextFiles {
  readonly files: ContextFiles
  /** An error, at its position in the definition, for each file that cannot be used. */
  readonly diagnostics: readonly Diagnostic[]
}

/**
 * Reads and validates the context files that a definition file names, and prints the diagnostics of each.
 *
 * @param folder - the definition's folder. No file outside it is read, not even through a link
 * @param text - the text of the definition file
 */
export async function readContextFiles(
  deps: CliDeps,
  folder: string,
  text: string,
  { services }: ClusterDefinition,
): Promise<ReadContextFiles> {
  const files = new Map<string, string>()
  const diagnostics: Diagnostic[] = []
  for (const [index, { context }] of services.entries()) {
    const file = parseContextFile(context)
    if (file === undefined || file.isPinned || files.has(file.path)) continue
    try {
      files.set(file.path, await readContextFile(deps, folder, file.path))
    } catch (error) {
      if (!(error instanceof CodedError)) throw error
      const span = locateInClusterFile(text, ['services', index, 'context'])
      diagnostics.push({
        severity: 'error',
        code: 'context-file',
        message: error.message,
        span,
        ...withoutUndefined({ hint: error.hint }),
      })
    }
  }
  return { files, diagnostics }
}

async function readContextFile(deps: CliDeps, folder: string, reference: string): Promise<string> {
  const path = join(folder, reference)
  const real = await realpath(path).catch(() => undefined)
  if (real === undefined || !(await stat(real)).isFile())
    throw new CliError('bad-file', `There is no file ${reference}`, { hint: 'The path is relative to the definition.' })
  if (!real.startsWith(join(await realpath(folder), sep))) {
    throw new CliError('bad-file', `${reference} is outside the definition's folder`, {
      hint: 'Copy it into that folder.',
    })
  }
  const checked = await checkContext(deps, path, {})
  if (isSealed(checked.text)) return checked.text
  reportDiagnostics(deps, checked)
  if (isValid(checked)) return checked.text
  throw new CliError('invalid-context', `${reference} is not a valid context`, {
    hint: 'Fix its errors, listed above.',
  })
}
