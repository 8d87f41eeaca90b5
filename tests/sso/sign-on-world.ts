import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type IdentityProvider, type ProviderPerson, startIdentityProvider } from '../../demo/identity-provider.ts'
import { type Coordinator, startCoordinator } from '../running/coordinator.ts'

/**
 * A coordinator on 127.0.0.1 and two identity providers on `localhost`. They are different sites, so browsers treat
 * cookies as in production.
 */
export interface SignOnWorld {
  readonly coordinator: Coordinator
  /** Returns groups from its userinfo endpoint. Open to everyone. */
  readonly lab: IdentityProvider
  /** Returns groups in the ID token. Only members of `atlas` get accounts. */
  readonly campus: IdentityProvider
  /** Users who can sign in at both providers. Changes apply from the next sign-in. */
  people: readonly ProviderPerson[]
  /** The coordinator's configuration file. */
  readonly configFile: string
  stop(): Promise<void>
}

/** Overrides for the default setup. */
export interface SignOnOptions {
  /** Store on a server. @default an embedded one */
  readonly databaseUrl?: string | undefined
}

/** Starts all of it. */
export async function startSignOnWorld(
  people: readonly ProviderPerson[],
  { databaseUrl }: SignOnOptions = {},
): Promise<SignOnWorld> {
  const folder = mkdtempSync(join(tmpdir(), 'muster-sso-'))
  const configFile = join(folder, 'coordinator.ini')
  const coordinator = await startCoordinator({
    isStarted: false,
    hasMesh: false,
    configFile,
    ...(databaseUrl === undefined ? {} : { databaseUrl }),
  })
  const providers: IdentityProvider[] = []
  const stop = async () => {
    await Promise.all([coordinator.stop(), ...providers.map((provider) => provider.stop())])
    rmSync(folder, { recursive: true, force: true })
  }
  const start = async (name: string, isTokenFull: boolean) => {
    const returnUrls = () => [`${coordinator.url}/signin/with/${name}`]
    const provider = await startIdentityProvider({ returnUrls, isTokenFull, people: () => world.people })
    providers.push(provider)
    writeFileSync(join(folder, `${name}.secret`), provider.clientSecret, { mode: 0o600 })
    return provider
  }
  const world: { people: readonly ProviderPerson[] } = { people }
  try {
    const [lab, campus] = [await start('lab', false), await start('campus', true)]
    writeFileSync(
      configFile,
      [
        ...sectionOf('lab', 'Laboratory', lab, folder),
        'operator-groups = admins',
        ...sectionOf('campus', 'Campus', campus, folder),
        'registration-groups = atlas',
      ].join('\n'),
    )
    await coordinator.start()
    return Object.assign(world, { coordinator, lab, campus, configFile, stop })
  } catch (error) {
    await stop()
    throw error
  }
}

function sectionOf(name: string, title: string, provider: IdentityProvider, folder: string): readonly string[] {
  return [
    `[provider ${name}]`,
    `title = ${title}`,
    `issuer = ${provider.issuer}`,
    `client-id = ${provider.clientId}`,
    `client-secret-file = ${join(folder, `${name}.secret`)}`,
    'scopes = openid profile groups',
    'groups-claim = groups',
  ]
}
