import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { appointOperator } from '@muster/coordinator/administration/operators.ts'
import { buildApp } from '@muster/coordinator/app.ts'
import { openMeshes } from '@muster/coordinator/clusters/mesh/open-meshes.ts'
import { createIds } from '@muster/coordinator/ids.ts'
import { readReadyTexts } from '@muster/coordinator/market/built-in-texts.ts'
import { publishBuiltIn } from '@muster/coordinator/market/publish-built-in.ts'
import { createArgon2Hasher } from '@muster/coordinator/password.ts'
import { openStore, type Store } from '@muster/coordinator/store/store.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { PROJECT_ROOT } from '../../program.ts'

/** A coordinator inside this process, listening on a free loopback port. */
export interface CoordinatorHere {
  readonly url: string
  /** Lists the built-in contexts and clusters in the market, as a real coordinator does when it starts. */
  publishBuiltIn(): Promise<void>
  /** Its data folder. */
  readonly folder: string
  /** Its store. A test can roll it back to simulate a restore from backup. */
  readonly store: Store
  /** Grants an account the operator role, as an administrator would. */
  appoint(accountId: string): Promise<void>
  stop(): Promise<void>
}

/**
 * Starts a coordinator with cheap password hashing and a mesh on a free loopback port. All other settings are the
 * defaults.
 *
 * @param shared - the store of another coordinator, which this one serves with a key of its own
 */
export async function startCoordinatorHere(shared?: Store): Promise<CoordinatorHere> {
  const folder = mkdtempSync(join(tmpdir(), 'muster-coordinator-'))
  const store = shared ?? (await openStore({ kind: 'sqlite', folder }))
  await store.migrate()
  const passwordHasher = createArgon2Hasher(systemRandom, { memoryKiB: 64, passes: 1, parallelism: 1 })
  const deps = { store, clock: systemClock, random: systemRandom, log: silentLog }
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const mesh = openMeshes(
    systemRandom.bytes(32),
    { listen, announce: [], isRelay: true, isMulticastEnabled: false },
    deps,
  )
  const app = await buildApp({ ...deps, passwordHasher, meshes: mesh.meshes })
  const stopper = new AbortController()
  const ready = Promise.withResolvers<void>()
  const meshEnded = mesh.service.run({ signal: stopper.signal, ready: ready.resolve })
  await ready.promise
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  return {
    url,
    async publishBuiltIn() {
      const texts = (await readReadyTexts(PROJECT_ROOT)) ?? { contexts: [], clusters: [] }
      await publishBuiltIn({ ...deps, ids: createIds(deps) }, texts, '1.0.0')
    },
    folder,
    store,
    appoint: (accountId) =>
      store.write((tx) => appointOperator(tx, accountId, { actor: 'operator', at: systemClock.now() })),
    async stop() {
      await app.close()
      stopper.abort()
      await meshEnded
      if (shared === undefined) await store.close()
      rmSync(folder, { recursive: true, force: true })
    },
  }
}
