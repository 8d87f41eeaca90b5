import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Provider } from 'oidc-provider'

/** A person whom the provider knows; she signs in with her login and any password. */
export interface ProviderPerson {
  readonly login: string
  readonly name: string
  /** Undefined when the provider says nothing about groups. */
  readonly groups?: unknown
}

/** How a provider is set up. */
export interface IdentityProviderOptions {
  /** Addresses to which people may be sent back; asked for once, when the first person comes. */
  readonly returnUrls: () => readonly string[]
  /** Those who can sign in; they may change while it runs. */
  readonly people: () => readonly ProviderPerson[]
  /** True: all that is known stands in the ID token; false: at the userinfo address only. @default false */
  readonly isTokenFull?: boolean
  /** Port of an earlier time, whose people are known under it. @default one that is free, also when this one is not */
  readonly port?: number | undefined
}

/** An OpenID Connect provider on `localhost`, with forms for signing in. */
export interface IdentityProvider {
  readonly issuer: string
  readonly port: number
  readonly clientId: string
  readonly clientSecret: string
  /** Lets it answer again, where it was before. */
  start(): Promise<void>
  stop(): Promise<void>
}

const CLIENT_ID = 'muster'

/**
 * Starts a provider within this process: for tests and for `npm start`. It listens at once; its library is loaded when somebody
 * comes.
 */
export async function startIdentityProvider(options: IdentityProviderOptions): Promise<IdentityProvider> {
  const server = createServer()
  const port = await listen(server, options.port ?? 0).catch(() => listen(server, 0))
  const issuer = `http://localhost:${port}`
  const clientSecret = randomBytes(24).toString('base64url')
  let callback: Promise<RequestListener> | undefined
  server.on('request', async (request, response) => {
    callback ??= createCallback(issuer, clientSecret, options)
    const answer = await callback
    answer(request, response)
  })
  return {
    issuer,
    port,
    clientId: CLIENT_ID,
    clientSecret,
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

/** Seconds for which the provider remembers each kind of thing. */
const LIVES = { AccessToken: 600, Grant: 86_400, IdToken: 600, Interaction: 3600, Session: 86_400 }

async function createCallback(
  issuer: string,
  clientSecret: string,
  { returnUrls, people, isTokenFull }: IdentityProviderOptions,
): Promise<RequestListener> {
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
    ttl: LIVES,
  })
  const others = provider.callback()
  return (request, response) => {
    if (request.url?.startsWith(FORM_PATH) === true) void askWho(provider, people(), request, response)
    else others(request, response)
  }
}

/** Shows the form, or takes it: whoever signs in agrees that the coordinator may know all of it. */
async function askWho(
  provider: Provider,
  people: readonly ProviderPerson[],
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const accountId = new URLSearchParams(request.method === 'POST' ? await text(request) : '').get('login')
  if (accountId === null || !people.some(({ login }) => login === accountId)) {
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

const FORM_PATH = '/who/'
const FORM = `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>The laboratory</title>
<style>body{font:16px/1.6 system-ui;max-width:20rem;margin:15vh auto;color-scheme:light dark}input,button{font:inherit;width:100%;
box-sizing:border-box;padding:.4rem;margin:0 0 1rem}</style>
<h1>The laboratory</h1><form method="post">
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
