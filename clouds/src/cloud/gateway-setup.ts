import { Type } from 'typebox'

const Port = Type.Integer({ minimum: 1, maximum: 65_535 })

/** Validates `GatewayPorts`. */
export const GatewayPortsSchema = Type.Object({
  ssh: Port,
  coordinator: Port,
  mesh: Port,
  agent: Port,
  forwarded: Type.Object({ first: Port, last: Port }),
})
