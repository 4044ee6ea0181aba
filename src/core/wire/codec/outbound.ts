/**
 * A frame for one or more nodes. It is serialised at most once, and only if its text is needed,
 * because in-process connections pass the value itself. The value must not be modified afterwards.
 *
 * This code runs for every frame, so it creates no closure. V8 allocates a function that is
 * assigned to a property in the old generation, and everything that the function refers to,
 * including the frame and its text, would then survive until a full garbage collection.
 */
export class OutboundFrame<T extends object = object> {
  readonly value: T
  /**
   * This function takes a `T`. Declaring that would make a frame of a specific type unassignable to
   * the general frame type, so the parameter is typed `never`.
   */
  readonly #print: (value: never) => string
  #text: string | undefined

  constructor(value: T, print: (value: T) => string) {
    this.value = value
    this.#print = print
  }

  /** The serialised frame, as it is sent over a socket. */
  get text(): string {
    this.#text ??= this.#print(this.value as never)
    return this.#text
  }
}
