/**
 * A frame for one or several nodes, printed at most once, and only if its text is needed:
 * connections inside one process pass the value itself. The value is never changed afterwards.
 *
 * No closure is created here, since this runs for every frame: V8 allocates a function that is
 * assigned to a property in the old generation, and everything it refers to, the frame and its text
 * included, would survive until a full collection.
 */
export class OutboundFrame<T extends object = object> {
  readonly value: T
  /**
   * Takes a `T`, but must not be typed so: a frame of one kind would then not be assignable to a
   * general frame.
   */
  readonly #print: (value: never) => string
  #text: string | undefined

  constructor(value: T, print: (value: T) => string) {
    this.value = value
    this.#print = print
  }

  /** The frame as it crosses a socket. */
  get text(): string {
    this.#text ??= this.#print(this.value as never)
    return this.#text
  }
}
