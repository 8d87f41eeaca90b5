// Runs a client of a home whose server moves, and prints its redirections and the address after each round. See `runInNamespaces`.
import { mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { HOME_SERVER_FILE } from '@muster/contexts/resources/cluster-setup.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createHomeAddresses, type HomeAddressDeps } from '../../src/storage/home-addresses.ts'
import { hideFolder } from '../run-in-namespaces.ts'

hideFolder('/run')
mkdirSync(dirname(HOME_SERVER_FILE))

const rounds = [
  { address: '10.0.0.1' },
  { address: '10.0.0.1' },
  { address: undefined },
  { address: 'fd00::2', isFailing: true },
  { address: 'fd00::2' },
]
const events: string[] = []
const stop = new AbortController()
const sleep = async () => {
  events.push(readFileSync(HOME_SERVER_FILE, 'utf8').trim())
  rounds.shift()
  if (rounds.length === 0) stop.abort()
}
const members = () => [{ slot: { service: 'head' }, status: 'alive', address: rounds[0]?.address }]
const deps = {
  ...{ clock: { sleep }, log: silentLog },
  setup: () => ({ home: { type: 'client', service: 'head' } }),
  mesh: () => ({ definition: () => undefined, members }),
  async run(argv: readonly string[]) {
    events.push(argv.slice(-2).join(' to '))
    return rounds[0]?.isFailing ? undefined : ''
  },
}
await createHomeAddresses(deps as unknown as HomeAddressDeps).run({ signal: stop.signal, ready: () => undefined })
process.stdout.write(JSON.stringify(events))
