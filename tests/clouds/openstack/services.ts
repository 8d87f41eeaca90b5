import { appendFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type RunningProgram, startProgram } from '../../program.ts'
import { until } from '../../until.ts'
import { addPeople, connectServices } from './accounts.ts'
import { addCatalog } from './catalog.ts'
import { SERVICE_URLS } from './configuration.ts'
import { type OpenstackRequest, signIn } from './request.ts'

/** A program of the tree. */
interface ServiceProgram {
  readonly name: string
  readonly command: readonly string[]
  readonly env?: Readonly<Record<string, string>>
}

/** What differs between the cloud that boots machines and the one that only pretends to. */
export interface Backend {
  /** The command that runs its arguments inside the tree. */
  readonly enter: readonly [string, ...string[]]
  readonly programs: readonly ServiceProgram[]
  /** Neutron's agents, which start once its server responds. */
  readonly agents: readonly ServiceProgram[]
  publicUrl(internalUrl: string): string
  addCatalog(call: OpenstackRequest, projectId: string): Promise<void>
}

/** The arguments of all of Neutron's programs. */
export const NEUTRON_OPTIONS = configured('/etc/neutron/neutron.conf', '/etc/neutron/plugins/ml2/ml2_conf.ini')

/** Startup timeout per service. It is generous because the host may be busy. */
const READY = { timeoutMs: 600_000, everyMs: 200 }

/** Otherwise uwsgi would treat the socket on its standard input as a listening socket. */
const WITHOUT_INPUT = ['nice', 'sh', '-c', 'exec "$@" < /dev/null', 'sh']

const MARIADB: ServiceProgram = { name: 'mariadb', command: ['mariadbd'] }

const RABBITMQ: ServiceProgram = {
  name: 'rabbitmq',
  // Debian's wrapper would switch to another user.
  command: ['/usr/lib/rabbitmq/bin/rabbitmq-server'],
  env: {
    HOME: '/var/lib/rabbitmq',
    RABBITMQ_NODENAME: 'muster@localhost',
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '+S 1:1 +sbwt none',
  },
}

const KEYSTONE = wsgi('keystone', SERVICE_URLS.identity, '/usr/bin/keystone-wsgi-public')

/** Runs cinder-volume. Its test driver, which stores nothing, lacks the steps that enlarge a volume and fill it with an image. */
const CINDER_VOLUME = `import sys
from cinder.cmd.volume import main
from cinder.tests.fake_driver import FakeLoggingVolumeDriver
FakeLoggingVolumeDriver.extend_volume = lambda *_: None
FakeLoggingVolumeDriver.clone_image = lambda *_: (None, True)
sys.argv[0] = "cinder-volume"
main()`

/** Returns the backend with Nova's and Cinder's own test drivers. @param root - the tree, which must be writable */
export function fakeBackend(root: string): Backend {
  const programs = [{ name: 'cinder-volume', command: ['python3', '-c', CINDER_VOLUME] }]
  return { enter: ['chroot', root], programs, agents: [], publicUrl: (url) => url, addCatalog }
}

/** Services that need keystone at startup, and each other only when handling requests. */
const OTHERS: readonly ServiceProgram[] = [
  wsgi('placement', SERVICE_URLS.placement, '/usr/bin/placement-api'),
  { name: 'glance', command: ['glance-api'] },
  { name: 'neutron', command: ['neutron-server', ...NEUTRON_OPTIONS] },
  wsgi('cinder-api', SERVICE_URLS.volume, '/usr/bin/cinder-wsgi'),
  { name: 'cinder-scheduler', command: ['cinder-scheduler'] },
  { name: 'nova-conductor', command: ['nova-conductor'] },
  { name: 'nova-api', command: ['nova-api'] },
  { name: 'nova-scheduler', command: ['nova-scheduler'] },
  {
    name: 'nova-compute',
    command: [
      'python3',
      '-c',
      'import sys; from nova.cmd.compute import main; sys.argv[0] = "nova-compute"; main()',
      ...configured('/etc/nova/hypervisor.conf'),
    ],
  },
]

/** These applications close connections without notice, so a header has to announce it. */
function wsgi(name: string, url: string, file: string): ServiceProgram {
  const { host } = new URL(url)
  const server = ['uwsgi', '--plugin', 'python3', '--http-socket', host, '--wsgi-file', file, '--need-app']
  const workers = ['--master', '--die-on-term', '--threads', '4', '--enable-threads', '--lazy-apps']
  const responseOptions = ['--buffer-size', '65535', '--disable-logging', '--add-header', 'Connection: close']
  return { name, command: [...server, ...workers, ...responseOptions] }
}

function configured(...files: readonly string[]): readonly string[] {
  return files.flatMap((file) => ['--config-file', file])
}

/** The services while they run. */
export interface OpenstackServices {
  /** Returns up to `count` error lines from each log. */
  errors(count: number): readonly string[]
}

/**
 * Starts all services of a tree and creates the cloud's initial resources. They exit with their PID namespace.
 * Each one's output is also in `NAME.log` in the temporary folder.
 */
export async function startServices(backend: Backend, report: (line: string) => void): Promise<OpenstackServices> {
  const running = new Map<string, RunningProgram>()
  const start = ({ name, command, env }: ServiceProgram) => {
    const options = { env: { TMPDIR: '/tmp', LC_ALL: 'C.UTF-8', PYTHONWARNINGS: 'ignore', ...env } }
    const [enter, ...args] = backend.enter
    const program = startProgram(enter, [...args, ...WITHOUT_INPUT, ...command], options)
    for (const stream of [program.child.stdout, program.child.stderr])
      stream?.on('data', (text) => appendFileSync(join(tmpdir(), `${name}.log`), text))
    running.set(name, program)
  }
  /** Polls until success, and fails immediately if a service exits. */
  const succeeds = async <T>(what: string, poll: () => Promise<T | undefined>): Promise<T> => {
    const found = await until(
      what,
      () => {
        for (const [name, { child, stderr }] of running) {
          if (child.exitCode !== null || child.signalCode !== null) {
            throw new Error(`${name} has ended:\n${stderr().slice(-4_000)}`)
          }
        }
        return poll().catch(() => undefined)
      },
      READY,
    )
    report(what)
    return found
  }

  start(RABBITMQ)
  start(MARIADB)
  start(KEYSTONE)
  const call = await succeeds('keystone', () => signIn())
  await connectServices(call, backend.publicUrl)
  for (const one of [...backend.programs, ...OTHERS]) start(one)
  const projectId = await addPeople(call)
  for (const [service, path] of [
    ['placement', '/'],
    ['image', '/v2/images'],
    ['network', '/v2.0/networks'],
    ['compute', '/flavors'],
  ] as const) {
    await succeeds(service, async () => (await call(service, 'GET', path)) ?? true)
  }
  for (const agent of backend.agents) start(agent)
  await backend.addCatalog(call, projectId)
  for (const { name } of backend.agents)
    await succeeds(
      name,
      async () => (await call<{ agents: unknown[] }>('network', 'GET', `/v2.0/agents?binary=${name}`)).agents[0],
    )
  await succeeds('a hypervisor that is ready', async () => (await isMaking(call)) || undefined)
  await succeeds(
    'a storage backend that is ready',
    async () => (await call<{ pools: readonly unknown[] }>('volume', 'GET', '/scheduler-stats/get_pools')).pools[0],
  )
  return { errors: (count) => [...running].flatMap(([name, program]) => errorsOf(name, program, count)) }
}

/** Services do not listen before their first heartbeat, and messages sent earlier are lost. */
async function isMaking(call: OpenstackRequest): Promise<boolean> {
  const { services } = await call<{ services: readonly { state: string; updated_at: string | null }[] }>(
    'compute',
    'GET',
    '/os-services',
  )
  const { hypervisors } = await call<{ hypervisors: readonly unknown[] }>('compute', 'GET', '/os-hypervisors')
  return services.length === 3 && services.every((one) => one.updated_at !== null) && hypervisors.length === 1
}

function errorsOf(name: string, program: RunningProgram, count: number): readonly string[] {
  const lines = `${program.stdout()}${program.stderr()}`.split('\n').filter((line) => / (ERROR|CRITICAL) /.test(line))
  return lines.slice(-count).map((line) => `${name}: ${line}`)
}
