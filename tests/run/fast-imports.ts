import { type ResolveFnOutput, registerHooks, setSourceMapsSupport } from 'node:module'

// Vitest turns this on, which parses the source map of every dependency. Our sources need none.
setSourceMapsSupport(false)

// Vitest sends a message to its main process for each import that Node resolves, and most imports are repeats.
const resolved = new Map<string, ResolveFnOutput>()

registerHooks({
  resolve(specifier, context, nextResolve) {
    const { parentURL, conditions, importAttributes } = context
    // Vitest's own imports, among them the test files, must reach its hook.
    if (!parentURL?.startsWith('file:') || parentURL.includes('/node_modules/vitest/')) {
      return nextResolve(specifier, context)
    }
    const key = `${locate(specifier, parentURL)} ${[...conditions]} ${importAttributes?.type}`
    const result = resolved.get(key) ?? nextResolve(specifier, context)
    resolved.set(key, result)
    return { ...result, shortCircuit: true }
  },
})

/** Returns the same text for imports that are sure to resolve to the same module. */
function locate(specifier: string, parentURL: string): string {
  if (specifier.startsWith('.')) return new URL(specifier, parentURL).href
  if (specifier.startsWith('node:') || specifier.startsWith('@muster/')) return specifier
  return `${specifier} from ${parentURL.slice(0, parentURL.lastIndexOf('/'))}`
}
