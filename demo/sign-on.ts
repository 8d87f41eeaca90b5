import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { valueIn } from '@muster/runtime/config/config.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { type ProviderPerson, startIdentityProvider } from './identity-provider.ts'

/** An identity provider beside the coordinator of a world. */
export interface WorldProvider {
  /** Configuration with which the coordinator knows it. */
  readonly configFile: string
  /** Says where the coordinator is, to which people come back. */
  serve(coordinatorUrl: string): void
  stop(): Promise<void>
}

const NAME = 'laboratory'

/** Two colleagues, each in a group of her own. */
export const WORLD_PEOPLE: readonly ProviderPerson[] = [
  { login: 'marie', name: 'Marie from the laboratory', groups: ['atlas'] },
  { login: 'niels', name: 'Niels from the laboratory', groups: ['cms'] },
]

/** Starts the provider of the world in `folder`, where it was the last time: else nobody would get her account back. */
export async function startWorldProvider(folder: string): Promise<WorldProvider> {
  const configFile = join(folder, 'coordinator.ini')
  const earlier = valueIn(await readFile(configFile, 'utf8').catch(() => ''), `provider ${NAME}.issuer`)
  let coordinatorUrl = ''
  const provider = await startIdentityProvider({
    people: () => WORLD_PEOPLE,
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
    },
    stop: provider.stop,
  }
}
