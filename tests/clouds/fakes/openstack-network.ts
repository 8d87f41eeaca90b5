import {
  fieldsOf,
  type Handler,
  type OpenstackWorld,
  type PlayedPort,
  pageOf,
  Refusal,
  uuid,
} from './openstack-world.ts'

const INSIDE = {
  id: uuid('d', 1),
  name: 'inside',
  status: 'ACTIVE',
  subnets: [uuid('d', 3)],
  'router:external': false,
  shared: false,
}
/** Only its owner, another project, can see that it is an external network. */
const OUTSIDE = { id: uuid('d', 2), name: 'outside', status: 'ACTIVE', subnets: [], shared: false }

const ANY = {
  ethertype: 'IPv4',
  remote_ip_prefix: null,
  protocol: null,
  port_range_min: null,
  port_range_max: null,
  remote_group_id: null,
}
const OUTBOUND = { ...ANY, direction: 'egress' }
const SECURITY_GROUPS = [
  {
    id: uuid('e', 1),
    name: 'default',
    security_group_rules: [OUTBOUND, { ...ANY, direction: 'ingress', remote_group_id: uuid('e', 1) }],
  },
  {
    id: uuid('e', 2),
    name: 'ssh',
    security_group_rules: [
      OUTBOUND,
      { ...ANY, direction: 'ingress', protocol: 'tcp', port_range_min: 22, port_range_max: 22 },
    ],
  },
  {
    id: uuid('e', 3),
    name: 'head',
    security_group_rules: [
      { ...ANY, direction: 'ingress', protocol: 'udp', remote_ip_prefix: '198.51.100.0/24' },
      { ...ANY, direction: 'ingress', protocol: '6', port_range_min: 4001, port_range_max: 4001 },
    ],
  },
]

/**
 * The faked part of neutron, by method and path. Errors carry the name of their exception, as `convert_exception_to_http_exc`
 * in neutron's `api/api_common.py` renders them.
 */
export const NETWORK: Readonly<Record<string, Handler>> = {
  'GET /networks': (world, { query }) =>
    pageOf(world, 'networks', query.get('router:external') === 'true' ? [OUTSIDE] : [INSIDE, OUTSIDE], query),
  // The site owns the subnets and routers, so the project lists none.
  'GET /subnets': (world, { query }) => pageOf(world, 'subnets', [], query),
  'GET /routers': (world, { query }) => pageOf(world, 'routers', [], query),
  'GET /security-groups': (world, { query }) => pageOf(world, 'security_groups', SECURITY_GROUPS, query),
  // Names are not unique.
  'GET /ports'(world, { query }) {
    const name = query.get('name')
    const rows = [...world.ports.values()].filter((port) => name === null || port.name === name)
    return pageOf(
      world,
      'ports',
      rows.map((port) => withDevice(world, port)),
      query,
    )
  },
  'GET /ports/ID'(world, { parts: [id = ''] }) {
    const port = world.ports.get(id)
    if (port === undefined) throw noPort(id)
    return { status: 200, body: { port: withDevice(world, port) } }
  },
  'POST /ports'({ ports }, { body }) {
    const known = ['name', 'description', 'network_id', 'security_groups', 'fixed_ips']
    const { name, description, network_id, fixed_ips } = fieldsOf(fieldsOf(body, ['port'])['port'], known)
    if (network_id !== INSIDE.id) throw new Refusal(404, 'NeutronError', `Network ${network_id} could not be found.`)
    const number = ports.size + 1
    const id = uuid('9', Math.max(0, ...[...ports.keys()].map((one) => Number(one.slice(-12)))) + 1)
    const requested = (fixed_ips as { ip_address: string }[] | undefined)?.[0]?.ip_address
    if (ports.values().some((one) => one.address === requested))
      throw new Refusal(409, 'NeutronError', `IP address ${requested} already allocated`)
    const address = requested ?? `10.0.0.${number}`
    const port = { id, name: String(name), description, address, fixed_ips: [{ ip_address: address }] }
    ports.set(id, port)
    return { status: 201, body: { port } }
  },
  'DELETE /ports/ID'({ ports }, { parts: [id = ''] }) {
    if (!ports.delete(id)) throw noPort(id)
    return { status: 204 }
  },
  // This cloud does not support filtering by description.
  'GET /floatingips'(world, { query }) {
    if (!world.hasRouters) throw new Refusal(404, 'NeutronError', 'The resource could not be found.')
    return pageOf(world, 'floatingips', [...world.addresses.values()], query)
  },
  'POST /floatingips'({ addresses, ports }, { body }) {
    const known = ['floating_network_id', 'port_id', 'description']
    const order = fieldsOf(fieldsOf(body, ['floatingip'])['floatingip'], known)
    const port_id = String(order['port_id'])
    if (order['floating_network_id'] !== OUTSIDE.id) throw new Refusal(400, 'NeutronError', 'Bad floatingip request')
    if (!ports.has(port_id)) throw noPort(port_id)
    const number = addresses.size + 1
    const address = { id: uuid('8', number), port_id, floating_ip_address: `198.51.100.${number}` }
    addresses.set(address.id, { ...address, description: String(order['description'] ?? '') })
    return { status: 201, body: { floatingip: address } }
  },
  'DELETE /floatingips/ID'({ addresses }, { parts: [id = ''] }) {
    if (!addresses.delete(id))
      throw new Refusal(404, 'NeutronError', `Floating IP ${id} could not be found`, 'FloatingIPNotFound')
    return { status: 204 }
  },
}

function withDevice({ machines }: OpenstackWorld, port: PlayedPort) {
  return { ...port, device_id: machines.machines().find(({ request }) => request.port === port.id)?.id ?? '' }
}

function noPort(id: string): Refusal {
  return new Refusal(404, 'NeutronError', `Port ${id} could not be found.`, 'PortNotFound')
}
