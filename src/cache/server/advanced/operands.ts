/**
 * The operands of an operation on a data structure. Different clients send the same operand in
 * different fields.
 */
import { RawJson, sliceAt } from '../../../core/wire/index.ts'
import type { StructureOperation } from '../../wire/index.ts'
import { CacheInputError } from '../errors.ts'
import { elementsOf, kindOf, membersOf, numberIn } from './json-parts.ts'

/**
 * The operands of one operation. They are parsed on demand, because most operations need only one
 * or two. JSON values stay text.
 */
export type Operands = ReturnType<typeof operandsOf>

export function operandsOf(operation: StructureOperation) {
  const { fields, index, range_spec } = operation
  const given = elementsOf(operation.values.text)
  const updates = membersOf(operation.field_updates.text)

  /**
   * Returns one bound of the range, which is either `[start, end]` or an object with named bounds.
   */
  function bound(position: 0 | 1, ...names: readonly string[]): number | undefined {
    const kind = kindOf(range_spec.text)
    let text: string | undefined
    if (kind === 'an array') text = elementsOf(range_spec.text)[position]
    else if (kind === 'an object')
      text = names
        .map((name) => sliceAt(range_spec.text, [name]))
        .find((found) => found !== undefined)
    if (text === undefined || text === 'null') return undefined
    const number = numberIn(text)
    if (number === undefined)
      throw new CacheInputError(`range_spec needs numbers, not ${text.slice(0, SHOWN_MAX)}`)
    return Number(number)
  }

  return {
    values: given as readonly string[],
    /**
     * The first element of `values`.
     * @throws {CacheInputError} If `values` is empty.
     */
    get value(): string {
      const [first] = given
      if (first === undefined) throw new CacheInputError('the operation needs a value in values')
      return first
    },
    /**
     * The name of a map field: the first of `fields`, otherwise the first key of `field_updates`,
     * otherwise the first of `values`.
     */
    get field(): string {
      const [field = updates.keys().next().value ?? textIn(given[0])] = fields
      if (field === undefined) throw new CacheInputError('the operation needs a field in fields')
      return field
    },
    fields,
    /** The fields to update, with their new values. */
    updates: updates as ReadonlyMap<string, string>,
    scored: operation.scored_values.map(({ score, value }) => ({ member: value.text, score })),
    index,
    /**
     * The amount for a counter operation: `index`, otherwise the first of `values`, otherwise 1.
     */
    get amount(): number {
      const amount = index ?? (given[0] === undefined ? 1 : numberIn(given[0]))
      if (amount === undefined) throw new CacheInputError('the operation needs a number')
      return Number(amount)
    },
    get start(): number {
      return bound(0, 'start') ?? 0
    },
    get end(): number | undefined {
      return bound(1, 'end')
    },
    get scores(): readonly [min: number, max: number] {
      return [
        bound(0, 'min_score', 'min') ?? Number.NEGATIVE_INFINITY,
        bound(1, 'max_score', 'max') ?? Number.POSITIVE_INFINITY,
      ]
    },
    limit: operation.limit ?? undefined,
    /** The members of the other sets in a union, intersection or difference. */
    get others(): string[][] {
      const sets = sliceAt(operation.options.text, ['other_sets']) ?? '[]'
      const lists = kindOf(sets) === 'an array' ? elementsOf(sets) : []
      if (lists.length === 0 || lists.some((list) => kindOf(list) !== 'an array')) {
        throw new CacheInputError(
          'the operation needs options.other_sets: a list of lists of members',
        )
      }
      return lists.map(elementsOf)
    },
  }
}

const SHOWN_MAX = 40

function textIn(json: string | undefined): string | undefined {
  return json !== undefined && kindOf(json) === 'a text'
    ? (new RawJson(json).parse() as string)
    : undefined
}
