/** The arguments and the result of calling the function `K` of `F`. */
export type Callable<F, K extends keyof F> = F[K] extends (...args: infer A) => infer R
  ? { args: A; result: Whole<Awaited<R>> }
  : never

/**
 * The result of calling a function. For a generator that returns nothing, this is an array of all
 * the values it yields.
 */
type Whole<R> = R extends AsyncGenerator<infer Part, infer End> | Generator<infer Part, infer End>
  ? undefined extends End
    ? Part[]
    : End
  : R
