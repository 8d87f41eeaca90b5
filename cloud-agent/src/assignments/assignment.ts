import { clusterSecret, secretNamesIn } from '@muster/clusters/definition/secrets.ts'
import { fillForService } from '@muster/clusters/deploy/fill-contexts.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { Assignment } from '@muster/protocol/wire/assignments.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { ContextNotices } from './context-notices.ts'

/** Both forms of what the machines of a service shall be. */
export interface ServiceAssignment {
  readonly working: Assignment
  readonly draining: Assignment
}

/** What the machines of a service shall be: its context, filled in, with the secrets that the text uses and no others. */
export function serviceAssignment(
  { definition, parcel }: Deployment,
  name: string,
  notices: Pick<ContextNotices, 'of'>,
): ServiceAssignment {
  const service = definition.services.find((one) => one.name === name)
  const found = parcel?.contexts.find(({ reference }) => reference === service?.context)
  if (parcel === undefined) return bothOf({ secrets: {} })
  const seed = new Secret(parcel.seed)
  // No context can ask for a secret with such a name.
  const sealing = clusterSecret(seed, `keep/${name}`).reveal()
  const keep = service?.keep === undefined ? {} : { keep: { folders: service.keep, key: sealing } }
  if (found === undefined) return bothOf({ secrets: {}, ...keep })
  const { reference: _, ...written } = found
  // The owner's client has checked that it can be filled in.
  const context = { ...written, text: fillForService(written.text, service ?? {}).text ?? written.text }
  const secrets = secretNamesIn(context.text).map((one) => [one, clusterSecret(seed, one).reveal()] as const)
  const notice = notices.of(context.id, context.version)
  return bothOf({
    context,
    ...(notice === undefined ? {} : { notice }),
    secrets: Object.fromEntries(secrets),
    ...keep,
  })
}

function bothOf(rest: Omit<Assignment, 'digest' | 'isDraining'>): ServiceAssignment {
  const withDigest = (isDraining: boolean): Assignment => {
    const content = { ...rest, isDraining }
    return { digest: digestText(JSON.stringify(content)), ...content }
  }
  return { working: withDigest(false), draining: withDigest(true) }
}
