import { type Serializer, type SerializerFactory, SerializerSelector } from '@fastify/fast-json-stringify-compiler'

/** Compiled serializers by schema text, shared by all servers in the process. */
const compiled = new Map<string, Serializer>()

/**
 * Compiles response serializers lazily, once per schema and process. Most are never used, and compiling them all would
 * dominate startup time and waste memory.
 */
export function createSharedSerializers(): SerializerFactory {
  const build = SerializerSelector()
  return (externalSchemas, options) => {
    const compile = build(externalSchemas, options)
    const writerOf = (route: Parameters<typeof compile>[0]): Serializer => {
      const text = JSON.stringify(route.schema)
      const known = compiled.get(text) ?? compile(route)
      compiled.set(text, known)
      return known
    }
    return (route) => {
      let write: Serializer | undefined
      return (response) => {
        write ??= writerOf(route)
        return write(response)
      }
    }
  }
}
