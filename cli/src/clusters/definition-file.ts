import { dirname } from 'node:path'
import type { ContextFiles } from '@muster/clusters/definition/context-files.ts'
import { annotate } from '@muster/contexts/userdata/diagnostics/annotate.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { TextError } from '@muster/protocol/encoding/text.ts'
import { UPGRADE_NOTES } from '@muster/protocol/release/upgrade-notes.ts'
import type { NewCluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { readTextIfPresent } from '@muster/runtime/files/read-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { diagnosticJson, displayName } from '../contexts/check-context.ts'
import type { CliDeps } from '../deps.ts'
import { readTextFile } from '../files/text-file.ts'

/** A cluster definition file with its diagnostics. */
export interface CheckedCluster {
  /** Name of the file as given; `<stdin>` for standard input. */
  readonly file: string
  readonly text: string
  readonly files: ContextFiles
  readonly diagnostics: readonly Diagnostic[]
  /** Undefined if the file has errors. */
  readonly cluster: NewCluster | undefined
}

/** Maximum file size in bytes. It exceeds the parser's character limit because characters can be multi-byte. */
const MAX_FILE_BYTES = 1024 * 1024

/** Validates a definition file and its context files offline, and prints its diagnostics. @throws {CliError} bad-file */
export async function checkCluster(deps: CliDeps, file: string): Promise<CheckedCluster> {
  const text = await readTextFile(deps.terminal, file, MAX_FILE_BYTES)
  // Imported lazily to keep the YAML parser out of startup.
  const { decodeClusterFile } = await import('@muster/clusters/definition/parse-definition.ts')
  const { readContextFiles } = await import('./context-files.ts')
  const decoded = decodeClusterFile(text)
  const contexts = decoded.cluster && (await readContextFiles(deps, dirname(file), text, decoded.cluster))
  const diagnostics = [...decoded.diagnostics, ...(contexts?.diagnostics ?? [])]
  const cluster = contexts?.diagnostics.length === 0 ? decoded.cluster : undefined
  if (diagnostics.length > 0) {
    const shown = annotate(diagnostics, text, { file: displayName(file) }).trimEnd()
    const notes = diagnostics.some(({ code }) => code === 'unknown-key') ? [UPGRADE_NOTES] : []
    deps.terminal.report([shown, ...notes].join('\n'), {
      file: displayName(file),
      diagnostics: diagnostics.map(diagnosticJson),
    })
  }
  return { file: displayName(file), text, diagnostics, cluster, files: contexts?.files ?? new Map() }
}

/**
 * Reads a definition file, printing its diagnostics and failing on errors.
 *
 * @throws {CliError} bad-file, invalid-context
 */
export async function requireCluster(deps: CliDeps, file: string): Promise<NewCluster> {
  return (await requireClusterFile(deps, file)).cluster
}

/** Like `requireCluster`, but also returns the file's warnings. @throws {CliError} bad-file, invalid-context */
export async function requireClusterFile(
  deps: CliDeps,
  file: string,
): Promise<CheckedCluster & { readonly cluster: NewCluster }> {
  const checked = await checkCluster(deps, file)
  const { cluster } = checked
  if (cluster === undefined) throw invalidCluster(checked)
  return { ...checked, cluster }
}

/** Creates the error for an invalid definition whose diagnostics have already been printed. */
function invalidCluster({ file, diagnostics }: CheckedCluster): CliError {
  const count = diagnostics.filter(({ severity }) => severity === 'error').length
  return new CliError('invalid-context', `${file} has ${count === 1 ? 'an error' : `${count} errors`}`, {
    hint: 'Fix the problems listed above.',
  })
}

/** Reads a definition for a command that must also work without a valid one. It is empty if it is missing or not text. */
export async function readDefinitionIfText(file: string): Promise<string> {
  return await readTextIfPresent(file).catch((error: unknown) => {
    if (error instanceof TextError) return ''
    throw error
  })
}
