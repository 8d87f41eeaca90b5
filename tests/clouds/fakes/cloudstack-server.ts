import { type CloudstackKeys, isSigned } from './cloudstack-signature.ts'
import { type PlayedMachine, PlayedMachines, type PlayedState } from './fake-machines.ts'
import { type FakeResponse, type PlayedRequest, type PlayedServer, startPlayedServer } from './fake-server.ts'

/** The fake account's keys. */
export const CLOUDSTACK_KEYS: CloudstackKeys = { apikey: 'played-api-key', secretkey: 'played-secret-key' }
export const OFFERING = '10000000-0000-4000-8000-000000000001'
export const TEMPLATE = '20000000-0000-4000-8000-000000000001'
const ZONE = '30000000-0000-4000-8000-000000000001'
const ACCOUNT = '40000000-0000-4000-8000-000000000001'

type Parameters = ReadonlyMap<string, string>

/** A request to create a machine. */
export interface CloudstackOrder {
  readonly request: Parameters
  readonly created: string
}

type Machines = PlayedMachines<CloudstackOrder>
type Machine = PlayedMachine<CloudstackOrder>

/** A fake CloudStack API with one account in one zone. */
export type CloudstackServer = PlayedServer &
  Machines & {
    /** Forbids expunging: deleted machines are hidden, and their names stay taken. */
    forbidExpunge(): void
  }

const MAX_USER_DATA_CHARS = 32_768

class Refusal extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

interface World {
  readonly machines: Machines
  /** Names of machines that were deleted but not expunged. Undefined if expunging is allowed. */
  hiddenNames: Set<string> | undefined
}

export async function startCloudstackServer(): Promise<CloudstackServer> {
  const world: World = { machines: new PlayedMachines(), hiddenNames: undefined }
  const server = await startPlayedServer((request, now) => respond(world, request, now))
  const forbidExpunge = () => {
    world.hiddenNames = new Set()
  }
  return Object.assign(world.machines, server, { url: `${server.url}/client/api`, forbidExpunge })
}

const STATES: Readonly<Record<PlayedState, string>> = {
  starting: 'Starting',
  running: 'Running',
  failed: 'Error',
  ending: 'Expunging',
}

function respond(world: World, request: PlayedRequest, now: number): FakeResponse {
  world.machines.tick()
  const query = request.method === 'POST' ? request.body : (request.target.split('?')[1] ?? '')
  const given = new Map(new URLSearchParams(query))
  const parameters = new Map([...given].map(([name, value]) => [name.toLowerCase(), value]))
  const command = parameters.get('command') ?? ''
  const send = (status: number, name: string, body: object) => {
    const text = JSON.stringify({ [name]: body })
    return { status, type: 'application/json;charset=UTF-8', text }
  }
  try {
    if (!isSigned(given, CLOUDSTACK_KEYS, now)) {
      throw new Refusal(401, 'unable to verify user credentials and/or request signature')
    }
    const [known, perform] = COMMANDS[command] ?? []
    if (known === undefined || perform === undefined) {
      throw new Refusal(432, `The given command '${command}' either does not exist, is not available for user.`)
    }
    const unknown = [...parameters.keys()].find((name) => !COMMON.includes(name) && !known.split(' ').includes(name))
    if (unknown !== undefined) throw new Refusal(431, `Unknown parameter ${unknown}`)
    return send(200, `${command.toLowerCase()}response`, perform(world, parameters, now))
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    const body = { uuidList: [], errorcode: error.code, cserrorcode: 4350, errortext: error.message }
    return send(error.code, error.code === 401 ? 'errorresponse' : `${command.toLowerCase()}response`, body)
  }
}

const COMMON = ['command', 'response', 'apikey', 'signature', 'signatureversion', 'expires']
const PAGES = 'page pagesize keyword'

type Command = (world: World, parameters: Parameters, now: number) => object

/** Each command's accepted parameters and handler. */
const COMMANDS: Readonly<Record<string, readonly [string, Command]>> = {
  deployVirtualMachine: [
    'name displayname serviceofferingid templateid zoneid userdata networkids securitygroupids rootdisksize projectid',
    deploy,
  ],
  listVirtualMachines: [`${PAGES} id name details projectid`, listMachines],
  startVirtualMachine: ['id', (world, parameters) => ({ jobid: findMachine(world, parameters).id })],
  destroyVirtualMachine: ['id expunge', destroy],
  queryAsyncJobResult: ['jobid', queryJob],
  listZones: [`${PAGES} available`, () => listOf('zone', [{ id: ZONE, name: 'geneva', networktype: 'Advanced' }])],
  listServiceOfferings: [
    `${PAGES} zoneid projectid`,
    () =>
      listOf('serviceoffering', [
        { id: OFFERING, name: 'Small Instance', cpunumber: 1, cpuspeed: 2000, memory: 1024 },
        { id: ACCOUNT, name: 'Custom', iscustomized: true },
      ]),
  ],
  listTemplates: [
    `${PAGES} zoneid projectid templatefilter`,
    () =>
      listOf('template', [{ id: TEMPLATE, name: 'muster 1', isready: true, size: 8 * 1024 ** 3, hypervisor: 'KVM' }]),
  ],
  listAccounts: [
    PAGES,
    () =>
      listOf('account', [
        { id: ACCOUNT, name: 'alice', vmavailable: '20', cpuavailable: 'Unlimited', memoryavailable: '40960' },
      ]),
  ],
}

/** CloudStack leaves out empty lists. */
function listOf(key: string, rows: readonly object[], count = rows.length): object {
  return count === 0 ? {} : { count, [key]: rows }
}

function deploy({ machines, hiddenNames }: World, request: Parameters, now: number): object {
  const name = request.get('name') ?? ''
  needEntity(request, 'serviceofferingid', [OFFERING])
  needEntity(request, 'templateid', [TEMPLATE])
  needEntity(request, 'zoneid', [ZONE])
  const userData = request.get('userdata') ?? ''
  if (userData.length > MAX_USER_DATA_CHARS) throw new Refusal(431, 'User data has exceeded maximum length')
  if (!/^[A-Za-z0-9+/]*={0,2}$/.test(userData)) throw new Refusal(431, `User data ${userData} is not base64`)
  if (!/^[a-z][a-z0-9-]{0,62}$/i.test(name)) throw new Refusal(431, 'Invalid name. Vm name can contain ASCII letters')
  const isTaken = machines.machines().some((one) => one.request.request.get('name') === name)
  if (isTaken || hiddenNames?.has(name) === true) {
    throw new Refusal(431, `The vm with hostName ${name} already exists in the network domain: cs1cloud.internal`)
  }
  const created = new Date(now).toISOString().replace(/\.\d+Z$/, '+0000')
  const machine = machines.add(idOf, { request, created })
  if (machine === undefined) throw new Refusal(535, FULL)
  return { id: machine.id, jobid: machine.id }
}

function idOf(number: number): string {
  return `50000000-0000-4000-8000-${String(number).padStart(12, '0')}`
}

const FULL = "Maximum number of resources of type 'user_vm' for account name=alice in domain id=1 has been exceeded."

function needEntity(parameters: Parameters, name: string, known: readonly string[]): void {
  const value = parameters.get(name) ?? ''
  if (known.includes(value)) return
  const why = 'due to incorrect long value format, or entity does not exist or due to incorrect parameter annotation'
  throw new Refusal(
    431,
    `Unable to execute API command due to invalid value. Invalid parameter ${name} value=${value} ${why}`,
  )
}

function findMachine({ machines }: World, parameters: Parameters, name = 'id'): Machine {
  const machine = machines.get(parameters.get(name) ?? '')
  if (machine === undefined) needEntity(parameters, name, [])
  return machine as Machine
}

function destroy(world: World, parameters: Parameters): object {
  const machine = findMachine(world, parameters)
  if (parameters.get('expunge') === 'true' && world.hiddenNames !== undefined) {
    throw new Refusal(
      531,
      'Parameter expunge can be passed by Admin only. Or when the allow.user.expunge.recover.vm key is set.',
    )
  }
  world.hiddenNames?.add(machine.request.request.get('name') ?? '')
  world.machines.remove(machine)
  return { jobid: machine.id }
}

function queryJob(world: World, parameters: Parameters): object {
  const machine = findMachine(world, parameters, 'jobid')
  const common = { jobid: machine.id, cmd: 'org.apache.cloudstack.api.command.user.vm.DeployVMCmd', jobprocstatus: 0 }
  if (world.machines.stateOf(machine) === 'starting') return { ...common, jobstatus: 0, jobresultcode: 0 }
  const failure = { errorcode: 535, errortext: FULL }
  if (machine.isOverLimit)
    return { ...common, jobstatus: 2, jobresultcode: 530, jobresulttype: 'object', jobresult: failure }
  const result = { virtualmachine: show(world, machine) }
  return { ...common, jobstatus: 1, jobresultcode: 0, jobresulttype: 'object', jobresult: result }
}

function show({ machines }: World, machine: Machine): object {
  const { id, number, request } = machine
  const name = request.request.get('name')
  const nic = [{ id, ipaddress: `10.1.${number >> 8}.${number & 255}`, isdefault: true, type: 'Isolated' }]
  const displayname = request.request.get('displayname') ?? name
  return {
    id,
    name,
    displayname,
    state: STATES[machines.stateOf(machine)],
    created: request.created,
    zoneid: ZONE,
    nic,
  }
}

function listMachines(world: World, parameters: Parameters): object {
  const { machines } = world
  const rows = Number(parameters.get('pagesize') ?? 500)
  if (rows > 500) throw new Refusal(431, 'The parameter pagesize exceeded its max value 500')
  if (parameters.has('id')) return listOf('virtualmachine', [show(world, findMachine(world, parameters))])
  const selected = [parameters.get('name') ?? '', parameters.get('keyword') ?? '']
  const listed = machines
    .listed()
    .filter(({ request }) => selected.every((part) => request.request.get('name')?.includes(part)))
  const all = listed.map((machine) => show(world, machine))
  const start = (Number(parameters.get('page') ?? 1) - 1) * machines.rowsOfPage(rows)
  const page = machines.page(all, start, rows, (number) => ({ id: `endless-${number}` }))
  return listOf('virtualmachine', page, machines.isEndless ? 1_000_000_000 : all.length)
}
