import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { ZONE } from '../../cluster/dns/dns-zone.ts'
import { endpointText } from '../../cluster/endpoint.ts'
import { type AgentPlace, askAgent } from '../../control/ask-agent.ts'
import { AskError, RefusedError } from '../../control/ask-error.ts'
import type { ServicesMessage } from '../../control/questions.ts'
import type { DoctorCheck, DoctorResult, DoctorSubject } from './doctor-check.ts'

const TIMEOUT_MS = 5_000

/** Whether programs of this machine find a service of its cluster by name. */
export const namesCheck: DoctorCheck = {
  name: 'names',
  async run(subject) {
    const { stateDirectory, dnsListen, clock, signal } = subject
    if (dnsListen === undefined) return { status: 'ok', message: `the agent answers no DNS for ${ZONE}` }
    const deadline = timeoutSignal(clock, TIMEOUT_MS, signal)
    try {
      const known = await knownService({ stateDirectory }, deadline.signal)
      if (known === undefined) return { status: 'ok', message: 'no service of a cluster is known here' }
      return await resolveName(known, { ...subject, dnsListen }, deadline.signal)
    } catch (error) {
      signal.throwIfAborted()
      const hasNoAgent = error instanceof AskError && error.code === 'no-agent'
      const hasNoCluster = error instanceof RefusedError && error.code === 'no-cluster'
      if (hasNoAgent || hasNoCluster) return { status: 'ok', message: 'this machine is in no cluster now' }
      const why = error instanceof CodedError ? error.message : 'the agent does not answer in time'
      return { status: 'warn', message: why, hint: 'Run it as the user of the agent; look at the log of the agent.' }
    } finally {
      deadline.cancel()
    }
  },
}

type Known = ServicesMessage['services'][number]

async function knownService(place: AgentPlace, signal: AbortSignal): Promise<Known | undefined> {
  for await (const { services } of askAgent(place, { ask: 'services', follow: 'no' }, signal)) {
    return services.find(({ answers: [best] }) => best !== undefined && isIP(best.address) !== 0)
  }
  return undefined
}

async function resolveName(
  { service, answers }: Known,
  { dnsListen }: DoctorSubject & { readonly dnsListen: NonNullable<DoctorSubject['dnsListen']> },
  signal: AbortSignal,
): Promise<DoctorResult> {
  const name = `${service}.${ZONE}`
  const hint = `Send names below ${ZONE} to ${endpointText(dnsListen)}: docs/guides/services.md shows how, for each resolver.`
  const aborted = Promise.withResolvers<never>()
  signal.addEventListener('abort', () => aborted.reject(signal.reason), { once: true })
  try {
    const found = await Promise.race([lookup(name, { all: true }), aborted.promise])
    const right = found.find(({ address }) => answers.some((answer) => answer.address === address))
    if (right !== undefined) return { status: 'ok', message: `${name} is ${right.address}` }
    return { status: 'warn', message: `${name} is not where its cluster has it: ${found[0]?.address}`, hint }
  } catch (error) {
    return { status: 'warn', message: `${name} cannot be resolved (${systemCode(error) ?? 'no answer'})`, hint }
  }
}
