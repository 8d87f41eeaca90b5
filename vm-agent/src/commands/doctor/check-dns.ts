import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { SERVICE_DOMAIN, ZONE } from '../../cluster/dns/resolve-query.ts'
import { formatListenAddress } from '../../cluster/listen-address.ts'
import { type AgentLocation, requestAgent } from '../../control/control-client.ts'
import { AgentConnectionError, RefusedError } from '../../control/control-errors.ts'
import type { ServicesMessage } from '../../control/messages.ts'
import type { DoctorCheck, DoctorResult, DoctorSubject } from './checks.ts'

const TIMEOUT_MS = 5_000

/** Checks that local programs can resolve a cluster service by name. */
export const namesCheck: DoctorCheck = {
  name: 'names',
  async run(subject) {
    const { stateDirectory, dnsListen, clock, signal } = subject
    if (dnsListen === undefined) return { status: 'ok', message: `the agent does not serve DNS for the domain ${ZONE}` }
    const deadline = timeoutSignal(clock, TIMEOUT_MS, signal)
    try {
      const known = await knownService({ stateDirectory }, deadline.signal)
      if (known === undefined) return { status: 'ok', message: 'no cluster services are known here' }
      return await resolveName(known, { ...subject, dnsListen }, deadline.signal)
    } catch (error) {
      signal.throwIfAborted()
      const hasNoAgent = error instanceof AgentConnectionError && error.code === 'no-agent'
      const hasNoCluster = error instanceof RefusedError && error.code === 'no-cluster'
      if (hasNoAgent || hasNoCluster) return { status: 'ok', message: 'this machine is not in a cluster' }
      const why = error instanceof CodedError ? error.message : 'the agent did not respond in time'
      return { status: 'warn', message: why, hint: "Run this as the agent's user, and check the agent's log." }
    } finally {
      deadline.cancel()
    }
  },
}

type Known = ServicesMessage['services'][number]

async function knownService(location: AgentLocation, signal: AbortSignal): Promise<Known | undefined> {
  for await (const { services } of requestAgent(location, { command: 'services', follow: 'no' }, signal)) {
    return services.find(({ endpoints: [best] }) => best !== undefined && isIP(best.address) !== 0)
  }
  return undefined
}

async function resolveName(
  { service, endpoints }: Known,
  { dnsListen }: DoctorSubject & { readonly dnsListen: NonNullable<DoctorSubject['dnsListen']> },
  signal: AbortSignal,
): Promise<DoctorResult> {
  const name = `${service}.${SERVICE_DOMAIN}`
  const hint = `Forward queries for the domain ${ZONE} to ${formatListenAddress(dnsListen)}; docs/guides/clusters/services.md explains how for each resolver.`
  const aborted = Promise.withResolvers<never>()
  signal.addEventListener('abort', () => aborted.reject(signal.reason), { once: true })
  try {
    const found = await Promise.race([lookup(name, { all: true }), aborted.promise])
    const right = found.find(({ address }) => endpoints.some((endpoint) => endpoint.address === address))
    if (right !== undefined) return { status: 'ok', message: `${name} resolves to ${right.address}` }
    return {
      status: 'warn',
      message: `${name} resolves to an address that the cluster does not list: ${found[0]?.address}`,
      hint,
    }
  } catch (error) {
    return { status: 'warn', message: `${name} cannot be resolved (${systemCode(error) ?? 'no response'})`, hint }
  }
}
