/* The topics that long polls wait for. A transaction notifies a topic, and `wakeups.ts` wakes its subscribers. */

/** Notified when an order is fetched, gets a response, or ends. */
export function orderTopic(orderId: string): string {
  return `order:${orderId}`
}

/** Notified when there is an order for a machine, or it is forgotten. */
export function machineTopic(machineId: string): string {
  return `machine:${machineId}`
}

/** Notified when the clients of an account change. */
export function keyringTopic(accountId: string): string {
  return `keyring:${accountId}`
}

/** Notified when a pairing or its mailbox changes. */
export function pairingTopic(pairingId: string): string {
  return `pairing:${pairingId}`
}

/** Notified when a cloud's agent has pending work or is revoked. */
export function cloudTopic(cloudId: string): string {
  return `cloud:${cloudId}`
}

/** Notified when a console request has its response. */
export function consoleRequestTopic(id: string): string {
  return `question:${id}`
}
