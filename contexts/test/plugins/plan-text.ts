import { Secret } from '@muster/protocol/secret.ts'
import { planContext } from '../../src/plan/plan-context.ts'
import type { InstanceFacts } from '../../src/resources/facts.ts'
import type { FileResource, Resource, ResourceKind } from '../../src/resources/resource.ts'
import { applyTextEdits } from '../../src/resources/text-edit-apply.ts'
import { decodeContext } from '../../src/userdata/decode.ts'
import type { Diagnostic } from '../../src/userdata/diagnostics/diagnostic.ts'
import { FACTS } from '../example-facts.ts'

/** The plan of a context, in a form that is easy to compare. */
export interface PlannedText {
  readonly resources: readonly Resource[]
  readonly diagnostics: readonly Diagnostic[]
  readonly codes: readonly string[]
  /** Resources of one kind. */
  of<K extends ResourceKind>(kind: K): readonly Extract<Resource, { kind: K }>[]
  /** The planned content of a file, either whole or as edits of `before`. Undefined if the plan does not touch it. */
  file(path: string, before?: string): string | undefined
}

/** Plans a text for the example machine; `resources` is empty after an error. */
export function planText(text: string, facts: Partial<InstanceFacts> = {}): PlannedText {
  const { plan, diagnostics } = planContext(decodeContext(text), { ...FACTS, ...facts })
  const resources = plan?.resources ?? []
  return {
    resources,
    diagnostics,
    codes: diagnostics.map((one) => `${one.severity}:${one.code}`),
    of: (kind) => resources.filter((one): one is Extract<Resource, { kind: typeof kind }> => one.kind === kind),
    file(path, before = '') {
      for (const one of resources) {
        if (one.kind === 'edit' && one.path === path) return applyTextEdits(before, one.edits)
        if (one.kind === 'file' && one.path === path) return contentOf(one.content)
      }
      return undefined
    },
  }
}

/** The text of a planned file, or the source path for a copy. */
export function contentOf(content: FileResource['content']): string {
  if (content instanceof Secret) return content.reveal()
  return 'copyOf' in content ? content.copyOf : new TextDecoder().decode(content)
}
