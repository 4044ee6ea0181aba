/** The same store, with methods that return promises. */
export type Promised<T> = {
  readonly [M in keyof T]: T[M] extends (...args: infer Args) => infer Answer
    ? (...args: Args) => Promise<Answer>
    : never
}
