import { statSync } from 'node:fs'
import { parse, resolve } from 'node:path'
import { digestText } from '@muster/contexts/context/digest.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { openServer } from '../auth/server.ts'
import { checkContext, invalidContext, isValid, reportDiagnostics } from '../contexts/check-context.ts'
import { readParameterOptions, rejectInvalidValues } from '../contexts/parameters.ts'
import { isFile } from '../contexts/user-data.ts'
import type { CliDeps } from '../deps.ts'
import { findTemplate, readTemplates } from '../files/templates.ts'
import { type ContextChoice, type ContextProposal, readProposal } from '../machines/proposal.ts'
import type { RunRequest } from './interactive-run.ts'

/**
 * Reads the context for a VM from a file or from the coordinator. Someone who is not signed in gets the copy of a
 * `muster/NAME` entry that is built into the CLI.
 *
 * @throws {CliError} invalid-context, not-found, bad-file, no-server, not-signed-in
 */
export async function findVmContext(
  deps: CliDeps,
  choice: ContextChoice,
): Promise<Pick<RunRequest, 'proposal' | 'file' | 'api'>> {
  const reference = choice.context
  const file = resolve(reference)
  if (isFile(reference) || statSync(file, { throwIfNoEntry: false })?.isFile() === true) {
    const checked = await checkContext(deps, reference, {})
    reportDiagnostics(deps, checked)
    if (!isValid(checked)) throw invalidContext(checked)
    return { file, proposal: await propose(deps, parse(file).name, checked.text, choice) }
  }
  const api = await openServer(deps).catch((error: unknown) => {
    if (error instanceof CliError && ['no-server', 'not-signed-in'].includes(error.code)) return error
    throw error
  })
  if (!(api instanceof CliError)) return { api, proposal: await readProposal(deps, api, choice) }
  const [, builtIn] = /^muster\/([^@]+)$/.exec(reference) ?? []
  const templates = await readTemplates('context')
  if (builtIn === undefined) {
    const suggestion = templates.some(({ name }) => name === reference)
      ? `Did you mean "muster/${reference}"?`
      : `Name a file or a built-in context such as muster/jupyterlab; "muster context new" lists them. ${api.hint}`
    throw new CliError(api.code, `"${reference}" is not a file, and you are not signed in`, {
      hint: suggestion,
    })
  }
  const { text } = findTemplate(templates, builtIn, 'context')
  return { proposal: await propose(deps, reference, text, choice) }
}

async function propose(deps: CliDeps, name: string, text: string, choice: ContextChoice): Promise<ContextProposal> {
  const parameters = await readParameterOptions(deps, text, choice)
  rejectInvalidValues(text, parameters)
  return { context: { name, digest: digestText(text) }, text, isStrict: false, parameters }
}
