import { generateKeyPairSync, hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Provider } from 'oidc-provider'

/** A user of the provider. */
export interface ProviderPerson {
  readonly login: string
  readonly name: string
  /** Undefined to omit the groups claim. */
  readonly groups?: unknown
}

/** Options for `startIdentityProvider`. */
export interface IdentityProviderOptions {
  /** Returns the allowed redirect URLs. Called once, when the provider is loaded. */
  readonly returnUrls: () => readonly string[]
  /** Returns the current users, which may change at runtime. */
  readonly people: () => readonly ProviderPerson[]
  /** The password of every user. Without it, any is accepted. */
  readonly password?: string
  /** Whether the ID token carries all claims, rather than only the userinfo endpoint. @default false */
  readonly isTokenFull?: boolean
  /** Port from a previous run, which keeps the issuer URL stable. A free port is used if it is unset or taken. */
  readonly port?: number | undefined
}

/** An OpenID Connect provider on `localhost`, with forms for signing in. */
export interface IdentityProvider {
  readonly issuer: string
  readonly port: number
  readonly clientId: string
  readonly clientSecret: string
  /** Loads the provider's library now. That takes about a CPU second, which otherwise delays the first request. */
  load(): Promise<unknown>
  /** Restarts the provider on the same port. */
  start(): Promise<void>
  stop(): Promise<void>
}

const CLIENT_ID = 'muster'

/** Starts an in-process provider for tests and `npm start`. It listens immediately, and loads its library later. */
export async function startIdentityProvider(options: IdentityProviderOptions): Promise<IdentityProvider> {
  const server = createServer()
  const port = await listen(server, options.port ?? 0).catch(() => listen(server, 0))
  const issuer = `http://localhost:${port}`
  const clientSecret = randomBytes(24).toString('base64url')
  let callback: Promise<RequestListener> | undefined
  const load = () => {
    callback ??= createCallback(issuer, clientSecret, options)
    return callback
  }
  server.on('request', async (request, response) => {
    const handler = await load()
    handler(request, response)
  })
  return {
    issuer,
    port,
    clientId: CLIENT_ID,
    clientSecret,
    load,
    async start() {
      await listen(server, port)
    },
    async stop() {
      if (!server.listening) return
      server.close()
      server.closeAllConnections()
      await once(server, 'close')
    },
  }
}

/** Lifetime of each artifact type, in seconds. */
const TTL_SECONDS = { AccessToken: 600, Grant: 86_400, IdToken: 600, Interaction: 3600, Session: 86_400 }

async function createCallback(
  issuer: string,
  clientSecret: string,
  options: IdentityProviderOptions,
): Promise<RequestListener> {
  const { returnUrls, people, isTokenFull } = options
  const { Provider } = await import('oidc-provider')
  const { createMemoryAdapter } = await import('oidc-provider/lib/adapters/memory_adapter.js')
  const provider = new Provider(issuer, {
    adapter: createMemoryAdapter(0),
    clients: [{ client_id: CLIENT_ID, client_secret: clientSecret, redirect_uris: [...returnUrls()] }],
    claims: { openid: ['sub'], profile: ['name', 'preferred_username'], groups: ['groups'] },
    conformIdTokenClaims: isTokenFull !== true,
    cookies: { keys: [randomBytes(24).toString('hex')] },
    features: { devInteractions: { enabled: false } },
    interactions: { url: (_context: unknown, { uid }: { readonly uid: string }) => `${FORM_PATH}${uid}` },
    jwks: { keys: [signingKey()] },
    findAccount: (_context: unknown, subject: string) => findPerson(people(), subject),
    ttl: TTL_SECONDS,
  })
  const others = provider.callback()
  return (request, response) => {
    if (request.url?.startsWith(FORM_PATH) === true)
      handleSignIn(provider, options, request, response).catch(() => response.writeHead(400).end('Sign in again.\n'))
    else others(request, response)
  }
}

/** Serves the sign-in form or handles its submission. Signing in grants all requested scopes. */
async function handleSignIn(
  provider: Provider,
  { people, password }: IdentityProviderOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const isSubmitted = request.method === 'POST' && Number(request.headers['content-length']) < MAX_FORM_BYTES
  const form = new URLSearchParams(isSubmitted ? await text(request) : '')
  const accountId = form.get('login')
  const isPasswordRight =
    password === undefined || hash('sha256', form.get('password') ?? '') === hash('sha256', password)
  if (accountId === null || !isPasswordRight || !people().some(({ login }) => login === accountId)) {
    response.setHeader('content-type', 'text/html; charset=utf-8')
    response.end(FORM)
    return
  }
  const { params } = await provider.interactionDetails(request, response)
  const grant = new provider.Grant({ accountId, clientId: params.client_id })
  grant.addOIDCScope(params.scope)
  const consent = { grantId: await grant.save() }
  await provider.interactionFinished(request, response, { login: { accountId }, consent })
}

const MAX_FORM_BYTES = 4096
const FORM_PATH = '/who/'
const FORM = `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>The laboratory</title>
<style>body{font:16px/1.6 system-ui;max-width:20rem;margin:15vh auto;color-scheme:light dark}input,button{font:inherit;width:100%;
box-sizing:border-box;padding:.4rem;margin:0 0 1rem}</style>
<h1>The laboratory</h1><p>In the demo, use marie or niels, with the password that <code>npm start</code> printed.</p>
<form method="post">
<label>Name <input name="login" autocomplete="username" autofocus required></label>
<label>Password <input name="password" type="password" autocomplete="current-password" required></label>
<button>Sign in</button></form></html>
`

async function listen(server: Server, port: number): Promise<number> {
  server.listen(port, 'localhost')
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

function findPerson(people: readonly ProviderPerson[], subject: string) {
  const person = people.find(({ login }) => login === subject)
  if (person === undefined) return undefined
  const { login, name, groups } = person
  const claims = { sub: subject, preferred_username: login, name, ...(groups === undefined ? {} : { groups }) }
  return { accountId: subject, claims: () => claims }
}

function signingKey() {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  return { ...privateKey.export({ format: 'jwk' }), use: 'sig', alg: 'RS256', kid: 'one' }
}
