import type { App } from '../parts.ts'

/** Returns the methods that a path supports; empty for an unknown path. */
export type AllowedMethods = (path: string) => readonly string[]

/** Records every route registered afterward, to distinguish 405 from 404. */
export function rememberRoutes(app: App): AllowedMethods {
  const routes: { readonly pattern: RegExp; readonly methods: readonly string[] }[] = []
  app.addHook('onRoute', ({ url, method }) => {
    if (url.includes('*')) return
    const pattern = new RegExp(`^${url.replace(/[.]/g, '\\.').replace(/:[^/]+/g, '[^/]+')}$`)
    routes.push({ pattern, methods: [method].flat() })
  })
  return (path) => [...new Set(routes.filter(({ pattern }) => pattern.test(path)).flatMap(({ methods }) => methods))]
}
