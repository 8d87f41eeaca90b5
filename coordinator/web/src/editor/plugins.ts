import type { AnyContextPlugin } from '@muster/contexts/plugins/plugin.ts'
import { PLUGINS } from '@muster/contexts/plugins/registry.ts'

/** Plugins available for completion, hover help and forms. They are the same as the agent's, in the same order. */
export const EDITOR_PLUGINS: readonly AnyContextPlugin[] = [...PLUGINS.values()]
