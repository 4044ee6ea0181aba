/** Generates web applications as data, which `frameworks.ts` turns into real ones. */
import * as fc from 'fast-check'

const ENDINGS = [
  'pass',
  'text',
  'json',
  'empty',
  'redirect',
  'stream',
  'broken-stream',
  'throw',
  'report',
  'answer-and-throw',
] as const

/** What one handler, hook or error handler does. */
export interface Action {
  readonly isAsync: boolean
  /** It is set before the ending, through the framework or on the response of Node.js. */
  readonly status: { readonly code: number; readonly isRaw: boolean } | undefined
  /** `report` hands an error to the framework without throwing it. */
  readonly ending: (typeof ENDINGS)[number]
  /** The members of its error. With `same`, an error handler uses the error that it has got. */
  readonly error: 'same' | { readonly status?: number; readonly statusCode?: number }
}

export interface Route {
  readonly method: 'GET' | 'POST'
  /** Whether it is in a router, plugin or controller under {@link MOUNT}. */
  readonly isMounted: boolean
  readonly before: readonly Action[]
  readonly handler: Action
}

export interface Application {
  /** A framework with several kinds of hook chooses one by `stage`. */
  readonly hooks: readonly (Action & { readonly stage: number })[]
  readonly routes: readonly Route[]
  readonly mountedErrorHandler: Action | undefined
  readonly errorHandler: Action | undefined
  readonly notFound: Action | undefined
}

export const MOUNT = '/shops/:shop'
export const patternOf = (index: number): string => `/r${index}/:id`

const optional = <T>(value: fc.Arbitrary<T>, freq = 3) => fc.option(value, { nil: undefined, freq })

function actions(usual: Action['ending']): fc.Arbitrary<Action> {
  return fc.record({
    isAsync: fc.boolean(),
    status: optional(
      fc.record({ code: fc.constantFrom(200, 201, 403, 503), isRaw: fc.boolean() }),
      2,
    ),
    ending: fc.oneof(fc.constant(usual), fc.constantFrom(...ENDINGS)),
    error: fc.constantFrom<Action['error']>(
      'same',
      {},
      { statusCode: 401 },
      { status: 404 },
      { statusCode: 502 },
    ),
  })
}

const hook = fc.oneof(
  actions('pass'),
  actions('pass').map((action): Action => ({ ...action, ending: 'pass' })),
)

export const applications: fc.Arbitrary<Application> = fc.record({
  hooks: fc.array(
    fc.tuple(hook, fc.nat(59)).map(([action, stage]) => ({ ...action, stage })),
    { maxLength: 3 },
  ),
  routes: fc.array(
    fc.record({
      method: fc.constantFrom('GET', 'POST'),
      isMounted: fc.boolean(),
      before: fc.array(hook, { maxLength: 1 }),
      handler: actions('throw'),
    }),
    { minLength: 1, maxLength: 5 },
  ),
  mountedErrorHandler: optional(actions('throw'), 2),
  errorHandler: optional(actions('text')),
  notFound: optional(actions('text'), 2),
})
