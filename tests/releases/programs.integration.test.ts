import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { loadCredentials } from '@muster/cli/auth/credentials.ts'
import { loadCarryOver } from '@muster/cli/files/carry-over.ts'
import { readStoredRecords } from '@muster/cli/files/key-file.ts'
import { loadUpState } from '@muster/cli/files/up-state.ts'
import { createLaptop } from '@muster/cli/test/laptop.ts'
import { openDeployments } from '@muster/cloud-agent/deployments/deployments.ts'
import { requireAgentKeys } from '@muster/cloud-agent/enrollment/agent-keys.ts'
import { requireEnrollment } from '@muster/cloud-agent/enrollment/enrollment.ts'
import { readKeyringPins } from '@muster/cloud-agent/enrollment/keyring-pins.ts'
import { openEventLog } from '@muster/cloud-agent/events/event-log.ts'
import { checkEntries } from '@muster/cloud-agent/journal/entries.ts'
import { openJournal } from '@muster/cloud-agent/journal/journal.ts'
import { deploymentsDeps, drawParties } from '@muster/cloud-agent/test/deployments/signed-deployment.ts'
import { openMeshStorage } from '@muster/mesh/storage/open-mesh-storage.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { readApplyStatus } from '@muster/vm-agent/apply/state/apply-status.ts'
import { readSavedContext } from '@muster/vm-agent/apply/state/saved-context.ts'
import { readAssignment } from '@muster/vm-agent/assignment/assignment-store.ts'
import { loadAgentKey } from '@muster/vm-agent/machine/agent-key.ts'
import { loadIdentity } from '@muster/vm-agent/machine/identity-record.ts'
import { loadPairingRecord } from '@muster/vm-agent/machine/pairing-record.ts'
import { openMachineParty } from '@muster/vm-agent/orders/envelopes.ts'
import { ordersFor } from '@muster/vm-agent/orders/orders-record.ts'
import { readUserDataEntries } from '@muster/vm-agent/user-data/user-data-record.ts'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { RELEASES } from './releases.ts'
import { loadStoredFormats } from './schemas/current-schemas.ts'
import { restoreSnapshot, snapshotPath } from './snapshot.ts'

/** It is loaded by its path, because this project has no types for the browser. */
const BROWSER_STORE = join(import.meta.dirname, '../../coordinator/web/src/orders/browser-store.ts')

describe.each(RELEASES)('what Muster $version has stored', ({ version }) => {
  function restore() {
    const { root, deps } = createLaptop()
    restoreSnapshot(snapshotPath(version, 'programs'), root)
    const find = (pattern: string) => globSync(join(root, pattern))
    const environment = { ...deps.environment, configFolder: join(root, 'sample/config/muster') }
    return { root, find, deps: { ...deps, environment } }
  }

  test('for the CLI has its sign-in, its keys and its clusters', async () => {
    const { deps } = restore()
    const readFile = (name: string) => JSON.parse(readFileSync(join(deps.environment.configFolder, name), 'utf8'))
    expect(await loadCredentials(deps.environment.configFolder)).toEqual(readFile('credentials.json'))
    expect(await readStoredRecords(deps)).toEqual(readFile('keys.json').clients)
    expect(await loadCarryOver(deps)).toEqual(readFile('carry-over.json'))
    expect((await loadUpState(deps)).clusters['lab']?.deployed?.id).toMatch(/^clu_/)
  })

  test('for a device opens in the browser too, which never replaces keys that it cannot read', async () => {
    const [record] = Object.values(await readStoredRecords(restore().deps))
    const items = new Map([['muster-client ada', JSON.stringify(record)]])
    vi.stubGlobal('localStorage', { getItem: (key: string) => items.get(key) ?? null })
    onTestFinished(() => void vi.unstubAllGlobals())
    const { createBrowserStore } = await import(BROWSER_STORE)
    expect(await createBrowserStore('ada').load()).toEqual(record)
    expect(await createBrowserStore('bob').load()).toBeUndefined()
    items.set('muster-client ada', JSON.stringify({ ...record, version: 2 }))
    await expect(createBrowserStore('ada').load()).rejects.toMatchObject({ code: 'state-newer' })
    items.set('muster-client ada', JSON.stringify({ ...record, party: undefined }))
    await expect(createBrowserStore('ada').load()).rejects.toMatchObject({ code: 'state-damaged' })
  })

  test('for a paired machine has its keys, its owner and the context that it follows', async () => {
    const state = join(restore().root, 'sample/machine/var/lib/muster')
    const pairing = await loadPairingRecord(state)
    if (pairing === undefined) throw new Error('the machine is not paired')
    expect(pairing.owner.login).toBe('ada')
    expect((await openMachineParty(state, await loadAgentKey(state), systemRandom)).keys.sealing).toMatch(/^age1/)
    expect(await loadIdentity(state)).toBeDefined()
    const { authority, following } = await ordersFor(state, pairing)
    expect(authority.keyring?.clients).toHaveLength(1)
    expect(following).toBeDefined()
    expect((await readApplyStatus(state)).context?.name).toBe('node')
  })

  test('for a cloud agent has its keys, its machines, its events and its deployment', async () => {
    const { find } = restore()
    const state = find('*/agent')[0] ?? ''
    const enrollment = await requireEnrollment(state)
    const keys = await requireAgentKeys(state, enrollment)
    expect(await readKeyringPins(state)).toHaveLength(1)

    const journal = openJournal(find('*/agent/*/journal.db')[0] ?? '')
    onTestFinished(() => journal.close())
    // That declares every entry.
    await loadStoredFormats()
    checkEntries(journal)
    const instances = find('*/agent/*/machines/*').length
    expect(instances).toBeGreaterThan(0)
    expect(journal.load().records.size).toBeGreaterThanOrEqual(instances)
    const faults: unknown[] = []
    openEventLog(journal.events, (error) => faults.push(error))
    expect(faults).toEqual([])

    const recipient = { self: keys.identity.peer, sealingSecret: keys.sealingSecret }
    const deployments = await openDeployments({ ...deploymentsDeps(await drawParties(), journal), recipient })
    expect(deployments.all().size).toBe(journal.entryKeys('deployment ').length)
    expect([...deployments.all().values()]).toMatchObject([{ name: 'lab', isTerminating: false }])
  })

  test("for a cluster's machines has their assignments, and their place in the mesh", async () => {
    const { find } = restore()
    const states = find('*/agent/*/machines/*/root/var/lib/muster/assignment.json').map((path) => dirname(path))
    expect(states).not.toEqual([])
    for (const state of states) {
      expect((await readAssignment(state))?.outcome?.phase).toBe('configured')
      expect(await readSavedContext(state)).toBeDefined()
      expect(await readUserDataEntries(state)).toMatchObject([{ phase: 'applied' }])
    }
    for (const folder of find('*/agent/**/mesh/clu_*')) {
      const storage = await openMeshStorage(folder, { clock: systemClock, random: systemRandom, log: silentLog })
      expect(storage.documents().definition).toBeDefined()
      await (await storage.journal()).load()
    }
    expect(find('*/agent/**/*.damaged')).toEqual([])
  })
})
