import { readParameters } from '@muster/contexts/parameters/declarations.ts'
import type { ParameterSources } from '@muster/contexts/parameters/fill-in.ts'
import { SECRET_PREFIX } from '@muster/contexts/parameters/placeholder-forms.ts'
import { type RenderedContext, renderContext } from '@muster/contexts/parameters/render-context.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { isError } from '@muster/contexts/userdata/diagnostic.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { Parcel } from '@muster/protocol/wire/deployments.ts'
import { DeployError } from '../planning/deploy-error.ts'

/**
 * The context of a service with the values of its definition. Secrets that have none become secrets of the cluster, which are
 * the same on all of its machines.
 */
export function fillForService(text: string, { parameters = {} }: Pick<ClusterService, 'parameters'>): RenderedContext {
  const given = new Map(Object.entries(parameters).map(([name, value]) => [name, wordOf(value)]))
  return renderContext(text, { given, kept: drawnSecrets(text) })
}

/** @throws {DeployError} parameters-missing - a service gives its context no value, or one that does not fit */
export function requireFilledIn({ services }: Pick<ClusterDefinition, 'services'>, contexts: Parcel['contexts']): void {
  for (const service of services) {
    const context = contexts.find(({ reference }) => reference === service.context)
    const fault = context && fillForService(context.text, service).diagnostics.find(isError)
    if (context === undefined || fault === undefined) continue
    throw new DeployError('parameters-missing', `${context.reference} of "${service.name}": ${fault.message}`, {
      hint: 'Write the value below "parameters" of this service.',
    })
  }
}

function drawnSecrets(text: string): ParameterSources['kept'] {
  const { parameters } = readParameters(decodeContext(text))
  const secrets = parameters.filter(({ type, isSecret }) => type === 'text' && isSecret === true)
  return new Map(secrets.map(({ key }) => [key, `{{${SECRET_PREFIX}${key}}}`]))
}

function wordOf(value: string | number | boolean): string {
  return typeof value === 'boolean' ? (value ? 'on' : 'off') : `${value}`
}
