import { registerHooks } from 'node:module'
import type { TSchema } from 'typebox'
import { Compile, type Validator } from 'typebox/compile'
import { Pointer as PlainPointer, Value as PlainValue } from 'typebox/value'

export const Pointer = PlainPointer

const validators = new WeakMap<TSchema, Validator>()

/** The same checks, compiled when a schema is used first. */
export const Value = {
  ...PlainValue,
  Check(schema: TSchema, value: unknown): boolean {
    const validator = validators.get(schema) ?? Compile(schema)
    validators.set(schema, validator)
    return validator.Check(value)
  },
}

/**
 * Has modules that are loaded from now on check messages with compiled schemas. Compiling takes longer than a few checks, so
 * programs that get a message every few seconds do without; simulated ones get thousands in a second.
 */
export function compileSchemas(): void {
  registerHooks({
    resolve: (specifier, context, next) => next(specifier === 'typebox/value' ? import.meta.url : specifier, context),
  })
}
