import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Writable } from 'node:stream'
import { brotliDecompressSync, gunzipSync } from 'node:zlib'
import { createLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock, type VirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished } from 'vitest'
import { type AppDeps, type AppOptions, buildApp } from '../src/app.ts'
import type { ClusterMeshes } from '../src/clusters/mesh/meshes.ts'
import type { App } from '../src/parts.ts'
import { createArgon2Hasher, type PasswordHasher } from '../src/password.ts'
import type { ReleaseFolder } from '../src/releases/release-folder.ts'
import { openStore, type Store, type StoreLocation } from '../src/store/store.ts'
import { contractBreach } from './contract.ts'
import { createMigratedDatabase } from './store/test-database.ts'

export const START_MS = Date.UTC(2026, 10, 22, 12)
export const PASSWORD = 'correct horse battery'

type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE' | 'HEAD'

/** Options of a call. */
export interface CallOptions {
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: unknown
  /** Address that the server sees. @default 127.0.0.1 */
  readonly from?: string
}

/** A response, with its body decoded if it is JSON. */
export interface TestResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly text: string
  /** Empty when the body is not a JSON object. */
  readonly json: Readonly<Record<string, unknown>>
}

/** The value at a dotted path in a response body; undefined if there is none. */
export function pick(response: TestResponse, path: string): unknown {
  let value: unknown = response.json
  for (const name of path.split('.')) {
    value = typeof value === 'object' && value !== null ? Reflect.get(value, name) : undefined
  }
  return value
}

/** The string at a dotted path in a response body; fails the test if there is none. */
export function textAt(response: TestResponse, path: string): string {
  const value = pick(response, path)
  if (typeof value !== 'string') throw new Error(`no text at ${path} of ${response.text}`)
  return value
}

/** The list at a dotted path in a response body; fails the test if there is none. */
export function listAt(response: TestResponse, path: string): readonly Readonly<Record<string, unknown>>[] {
  const value = pick(response, path)
  if (!Array.isArray(value)) throw new Error(`no list at ${path} of ${response.text}`)
  return value
}

/** Calls the server with some identity. */
export type Call = (method: Method, path: string, options?: CallOptions) => Promise<TestResponse>

/** A server with its own store and a manually advanced clock. */
export interface TestApp {
  readonly app: App
  readonly store: Store
  readonly clock: VirtualClock
  readonly folder: string
  /** Location of the store. */
  readonly location: StoreLocation
  /** Everything that was logged so far. */
  log(): string
  /** Calls without credentials; every response is checked against the OpenAPI document. */
  readonly call: Call
  /** Creates an account; `call` acts as its browser. */
  signUp(login: string, from?: string): Promise<TestPerson>
  close(): Promise<void>
}

/** A user with an account. */
export interface TestPerson {
  readonly id: string
  readonly cookie: string
  readonly call: Call
  /** Creates an API token. */
  token(...scopes: readonly string[]): Promise<string>
}

/** Settings that a test can override. */
export interface TestAppOptions extends AppOptions {
  readonly passwordHasher?: PasswordHasher
  /** @default none */
  readonly releases?: ReleaseFolder
  readonly applianceFolder?: string
  /** Data folder of an earlier server in the same test, to restart on its data. */
  readonly folder?: string
  /** Location of a migrated store. @default a new store, or that of the earlier server */
  readonly location?: StoreLocation
  readonly clock?: VirtualClock
  /** @default no mesh */
  /** Replaces the manual clock, for tests with a real network. */
  readonly realClock?: Clock
  readonly createMeshes?: (deps: Omit<AppDeps, 'meshes' | 'passwordHasher'>) => ClusterMeshes
}

/** Builds a server for one test; it is closed and its folder removed when the test ends. */
export async function createTestApp(options: TestAppOptions = {}): Promise<TestApp> {
  const folder = options.folder ?? (await mkdtemp(join(tmpdir(), 'muster-coordinator-test-')))
  const clock = options.clock ?? createVirtualClock(START_MS)
  const random = createSeededRandom(options.folder === undefined ? 1 : 2)
  const known = options.location ?? locations.get(folder)
  const location = known ?? (options.folder === undefined ? await createStoreLocation(folder) : sqliteIn(folder))
  const store = await openStore(location)
  const lines: string[] = []
  const destination = new Writable({
    write(chunk: Buffer, _encoding, done) {
      lines.push(chunk.toString())
      done()
    },
  })
  const log = createLog({ level: 'debug', format: 'json', destination })
  const cheap = { memoryKiB: 64, passes: 1, parallelism: 1 }
  const passwordHasher = options.passwordHasher ?? createArgon2Hasher(random, cheap)
  const appClock = options.realClock ?? clock
  const meshes = options.createMeshes?.({ store, clock: appClock, random, log })
  const app = await buildApp(
    {
      store,
      clock: appClock,
      random,
      log,
      passwordHasher,
      ...(meshes === undefined ? {} : { meshes }),
      ...(options.releases === undefined ? {} : { releases: options.releases }),
      applianceFolder: options.applianceFolder,
    },
    options,
  )
  await app.ready()
  let isClosed = false
  const close = async () => {
    if (isClosed) return
    isClosed = true
    await app.close()
    await store.close()
  }
  onTestFinished(async () => {
    await close()
    await rm(folder, { recursive: true, force: true })
  })
  const call = createCall(app, {})
  return {
    app,
    store,
    clock,
    folder,
    location,
    call,
    close,
    log: () => lines.join(''),
    signUp: (login, from) => signUp(app, call, login, from),
  }
}

function sqliteIn(folder: string): StoreLocation {
  return { kind: 'sqlite', folder }
}

/** The store location of each folder, for tests that restart on the same data. */
const locations = new Map<string, StoreLocation>()

/** Creates the store for a new folder. It is removed when the test ends, after its server is closed. */
async function createStoreLocation(folder: string): Promise<StoreLocation> {
  const { location, remove } = await createMigratedDatabase(folder)
  locations.set(folder, location)
  onTestFinished(async () => {
    locations.delete(folder)
    await remove()
  })
  return location
}

/** Creates a caller that always sends these headers, such as an agent's. */
export function createCall(app: App, always: Readonly<Record<string, string>>): Call {
  return async (method, path, { headers = {}, body, from } = {}) => {
    const reply = await app.inject({
      method,
      url: path,
      headers: { ...always, ...headers },
      ...(body === undefined ? {} : { payload: body as object }),
      ...(from === undefined ? {} : { remoteAddress: from }),
    })
    const decompress = { br: brotliDecompressSync, gzip: gunzipSync }[String(reply.headers['content-encoding'])]
    const text = decompress?.(reply.rawPayload).toString() ?? reply.body
    expect(contractBreach(app, method, path, { ...reply, body: text })).toBeUndefined()
    const isJson = /json\b/.test(String(reply.headers['content-type'])) && text !== ''
    return {
      status: reply.statusCode,
      headers: reply.headers as Record<string, string>,
      text,
      json: isJson ? JSON.parse(text) : {},
    }
  }
}

async function signUp(app: App, call: Call, login: string, from?: string): Promise<TestPerson> {
  const body = { login, password: PASSWORD }
  const headers = { 'user-agent': 'Mozilla/5.0 (X11; Linux x86_64)' }
  const made = await call('POST', '/api/v2/accounts', { body, headers, ...(from === undefined ? {} : { from }) })
  expect(made.status).toBe(201)
  const cookie = cookieOf(made)
  const own = createCall(app, { cookie, 'sec-fetch-site': 'same-origin' })
  return {
    id: textAt(made, 'account.id'),
    cookie,
    call: own,
    async token(...scopes) {
      const issued = await own('POST', '/api/v2/tokens', { body: { name: 'test', scopes } })
      expect(issued.status).toBe(201)
      return textAt(issued, 'token')
    },
  }
}

/** The cookie of a response, as a browser would send it back. */
export function cookieOf(response: TestResponse): string {
  return String(response.headers['set-cookie']).split(';')[0] ?? ''
}

/** Calls with a bearer token. */
export function bearer(app: App, token: string): Call {
  return createCall(app, { authorization: `Bearer ${token}` })
}
