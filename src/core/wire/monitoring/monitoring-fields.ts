/** Shorthand schema builders for declaring the monitoring records. */
import { type Static, type TSchema, Type } from 'typebox'

/** The deeply read-only type of the values that a schema describes. */
export type ReadOnly<S extends TSchema> = Frozen<Static<S>>
type Frozen<T> = { readonly [K in keyof T]: Frozen<T[K]> }

export const count = Type.Integer()
export const amount = Type.Number()
export const text = Type.String()
export const time = Type.Number({ description: 'Unix seconds' })
export const flag = Type.Boolean()
export const anything = Type.Unknown()
// Destructuring `Type` would make the bundler keep all of TypeBox, which slows a node's start.
export const list = Type.Array
export const oneOf = Type.Enum
export const record = Type.Object
export const optional = Type.Optional
export const mapOf = <S extends TSchema>(member: S) => Type.Record(Type.String(), member)
export const nullable = <S extends TSchema>(schema: S) => Type.Union([schema, Type.Null()])
