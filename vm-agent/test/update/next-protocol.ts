import { registerHooks } from 'node:module'

/** Preloaded into an agent to make it use a control protocol version that no command in this checkout supports. */
registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    if (!url.endsWith('/vm-agent/src/control/control-service.ts')) return loaded
    const source = String(loaded.source)
    const changed = source.replace(/CONTROL_VERSION = \d+/, 'CONTROL_VERSION = 999')
    if (changed === source) throw new Error('the version of the protocol is written in another way')
    return { ...loaded, source: changed }
  },
})
