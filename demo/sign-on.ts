import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { valueIn } from '@muster/runtime/config/config.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { type ProviderPerson, startIdentityProvider } from './identity-provider.ts'

/** The demo's identity provider. */
export interface DemoProvider {
  /** Coordinator config file that registers this provider. */
  readonly configFile: string
  /** Sets the coordinator URL that users are redirected back to. */
  serve(coordinatorUrl: string): void
  stop(): Promise<void>
}

const NAME = 'laboratory'

/** Two sample users, each in a different group. They have the password of the demo's account. */
const DEMO_USERS: readonly ProviderPerson[] = [
  { login: 'marie', name: 'Marie from the laboratory', groups: ['atlas'] },
  { login: 'niels', name: 'Niels from the laboratory', groups: ['cms'] },
]

/** Starts the demo's provider on its previous port, because existing accounts are tied to the issuer URL. */
export async function startDemoProvider(folder: string, password: string): Promise<DemoProvider> {
  const configFile = join(folder, 'coordinator.ini')
  const earlier = valueIn(await readFile(configFile, 'utf8').catch(() => ''), `provider ${NAME}.issuer`)
  let coordinatorUrl = ''
  const provider = await startIdentityProvider({
    password,
    people: () => DEMO_USERS,
    returnUrls: () => [`${coordinatorUrl}/signin/with/${NAME}`],
    port: earlier === undefined ? undefined : Number(new URL(earlier).port),
  })
  const secretFile = join(folder, 'provider.secret')
  await replaceFile(secretFile, provider.clientSecret)
  const lines = [
    `[provider ${NAME}]`,
    'title = the laboratory',
    `issuer = ${provider.issuer}`,
    `client-id = ${provider.clientId}`,
    `client-secret-file = ${secretFile}`,
    'scopes = openid profile groups',
    'groups-claim = groups',
  ]
  await replaceFile(configFile, `${lines.join('\n')}\n`)
  return {
    configFile,
    serve(url) {
      coordinatorUrl = url
      // On a busy computer, loading on the first sign-in could exceed the coordinator's timeout.
      void provider.load()
    },
    stop: provider.stop,
  }
}
