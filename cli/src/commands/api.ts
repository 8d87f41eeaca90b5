import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { createCookieFetch } from '@muster/protocol/api/cookie-fetch.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { type ApiRequest, chunksOf, readText } from '@muster/protocol/api/requester.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { API_BASE, pageOf } from '@muster/protocol/wire/common.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { formatJson } from '@muster/runtime/workstation/terminal/terminal.ts'
import { type Command, Option } from 'commander'
import { Type } from 'typebox'
import type { Confirmation } from '../auth/confirmed-session.ts'
import { addConfirmation, inConfirmedSession } from '../auth/confirmed-session.ts'
import { connect, findServer, openServer } from '../auth/server.ts'
import { warnIfUnencrypted } from '../auth/sign-in.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { readTextFile, STANDARD_INPUT } from '../files/text-file.ts'
import { collect } from '../option-parsers.ts'

interface ApiOptions extends Confirmation {
  readonly method?: ApiRequest['method']
  readonly rawField: readonly string[]
  readonly field: readonly string[]
  readonly input?: string
  readonly ifMatch?: string
  readonly paginate?: boolean
}

/** Maximum size of `--input`, which fits the largest context. */
const MAX_INPUT_BYTES = 16 * 1024 * 1024

const EXAMPLES = `
Examples:
  muster api sessions                                          # List your browser sessions
  muster api -X DELETE sessions/ID                             # Sign one out; asks for your password
  muster api administration/accounts --paginate                # For operators
  muster api 'administration/audit-log?format=csv' > audit.csv
  muster api -X PUT administration/market/ID -F isOfficial=true

Fields become a JSON body, or the query of a GET. Other users of this computer can see arguments, so pass secrets with
--input. The coordinator lists all operations at /docs.`

/** `muster api` */
export function addApi(parent: Command, host: CommandHost): void {
  const command = parent
    .command('api')
    .argument('<path>', `Path under ${API_BASE}, with an optional query`)
    .addOption(
      new Option('-X, --method <method>', 'HTTP method (default: GET, or POST with a body)').choices([
        'GET',
        'POST',
        'PUT',
        'PATCH',
        'DELETE',
      ]),
    )
    .option('-f, --raw-field <name=text>', 'Add a text field (repeatable)', collect, [])
    .option('-F, --field <name=json>', 'Add a number, boolean or other JSON value (repeatable)', collect, [])
    .addOption(
      new Option('--input <file>', 'Read the JSON body from a file ("-" for standard input)').conflicts([
        'field',
        'rawField',
      ]),
    )
    .option('--if-match <etag>', 'Version that a change is based on, or "*" for any')
    .addOption(new Option('--paginate', 'Fetch all pages of a list'))
    .addHelpText('after', EXAMPLES)
  addConfirmation(command).action((path: string, options: ApiOptions) =>
    host.run(command, (deps) => callApi(deps, path, options)),
  )
}

async function callApi(deps: CliDeps, path: string, options: ApiOptions): Promise<ExitCode> {
  const request = await buildRequest(deps, path, options)
  const send = (api: ApiClient) => (options.paginate === true ? printAllPages : printResponse)(deps, api, request)
  const sendConfirmed = () => inConfirmedSession(deps, options, `call ${request.method} ${request.path}`, send)
  if (options.passwordStdin === true || options.browser === true) {
    await sendConfirmed()
    return EXIT.done
  }
  try {
    await send(await openApi(deps))
  } catch (error) {
    // The coordinator refused before it changed anything, so the request can be sent again.
    if (!(error instanceof ApiError && ['session-needed', 'confirmation-needed'].includes(error.code))) throw error
    await sendConfirmed()
  }
  return EXIT.done
}

/** Falls back to an anonymous client, which can sign up and browse a public market. */
async function openApi(deps: CliDeps): Promise<ApiClient> {
  const server = await findServer(deps)
  warnIfUnencrypted(deps, server)
  const withOrigin = { ...deps, fetch: createCookieFetch(deps.fetch, new URL(server).origin) }
  try {
    return await openServer(withOrigin)
  } catch (error) {
    if (!(error instanceof CliError && error.code === 'not-signed-in')) throw error
    return connect(withOrigin, server)
  }
}

/** @throws {CliError} usage, bad-file */
async function buildRequest(deps: CliDeps, path: string, options: ApiOptions): Promise<ApiRequest> {
  const url = parsePath(path)
  const fields = [
    ...options.rawField.map(splitField),
    ...options.field.map(splitField).map(([name, text]) => [name, parseJson(text, `The field "${name}"`)] as const),
  ]
  const { input, ifMatch, method = input === undefined && fields.length === 0 ? 'GET' : 'POST' } = options
  const request = { method, path: url.pathname, signal: deps.signal, ...withoutUndefined({ ifMatch }) }
  if (method === 'GET') {
    if (input !== undefined) throw new CliError('usage', 'A GET request has no body', { hint: 'Omit --input.' })
    for (const [name, value] of fields) url.searchParams.set(name, String(value))
    return { ...request, query: Object.fromEntries(url.searchParams) }
  }
  if (options.paginate === true) throw new CliError('usage', '--paginate requires GET', { hint: 'Add -X GET.' })
  const body = input === undefined ? Object.fromEntries(fields) : await readInput(deps, input, options)
  return { ...request, query: Object.fromEntries(url.searchParams), body, isIdempotent: method === 'POST' }
}

/** The path must stay under the API, because ".." could strip the pin from the coordinator's URL. */
function parsePath(path: string): URL {
  const base = `https://coordinator.invalid${API_BASE}/`
  const url = URL.parse(path.startsWith(`${API_BASE}/`) ? path : path.replace(/^\//, ''), base)
  if (url?.href.startsWith(base) === true) return url
  throw new CliError('usage', `"${printable(path)}" is not a path under ${API_BASE}`, {
    hint: 'Use a path such as "sessions", and choose the coordinator with --server.',
  })
}

function splitField(field: string): readonly [name: string, text: string] {
  const equals = field.indexOf('=')
  if (equals < 1) throw new CliError('usage', 'A field must have the form NAME=VALUE')
  return [field.slice(0, equals), field.slice(equals + 1)]
}

async function readInput({ terminal }: CliDeps, file: string, { passwordStdin }: Confirmation): Promise<unknown> {
  if (file === STANDARD_INPUT && passwordStdin === true) {
    throw new CliError('usage', '--input and --password-stdin cannot both read standard input', {
      hint: 'Put the body into a file.',
    })
  }
  return parseJson(await readTextFile(terminal, file, MAX_INPUT_BYTES), 'The input')
}

/** The error does not quote the text, which may be secret. */
function parseJson(text: string, subject: string): unknown {
  const value = decodeJson(Type.Unknown(), text)
  if (value !== undefined) return value
  throw new CliError('usage', `${subject} is not valid JSON`, { hint: 'Pass plain text with --raw-field.' })
}

async function printAllPages(deps: CliDeps, { requester }: ApiClient, request: ApiRequest): Promise<void> {
  const response = pageOf(Type.Unknown())
  const items = await allItems(async ({ cursor, limit }) => {
    const page = await requester.send({ ...request, query: { limit, ...request.query, cursor }, response })
    return page.value
  })
  printValue(deps, { items })
}

/** Prints JSON indented, and streams anything else, such as the audit log or events, for as long as it lasts. */
async function printResponse(deps: CliDeps, { requester }: ApiClient, request: ApiRequest): Promise<void> {
  const response = await requester.open(request, { accept: '*/*' })
  if (/^application\/json\b/.test(response.headers.get('content-type') ?? '')) {
    const text = await readText(response)
    return printValue(deps, decodeJson(Type.Unknown(), text) ?? text)
  }
  if (response.body !== null) for await (const chunk of chunksOf(response.body)) deps.terminal.relay('stdout', chunk)
  deps.terminal.printJson({ status: response.status })
}

function printValue({ terminal }: CliDeps, value: unknown): void {
  terminal.print(formatJson(value, 2))
  terminal.printJson(value)
}
