/** A part that is created when it is first needed, because most programs never need it. */
export class OnDemand<Part extends object> {
  readonly #create: () => Part
  readonly #waiting: ((part: Part) => void)[] = []
  #part: Part | undefined

  constructor(create: () => Part) {
    this.#create = create
  }

  /** Returns the part, and creates it if this is its first use. */
  get(): Part {
    if (this.#part !== undefined) return this.#part
    const part = this.#create()
    this.#part = part
    for (const action of this.#waiting.splice(0)) action(part)
    return part
  }

  /** The part, or undefined if nothing has needed it yet. */
  get ifCreated(): Part | undefined {
    return this.#part
  }

  /**
   * Runs an action now if the part exists, and otherwise right after its creation. The actions are
   * kept until then, so this is meant for the few steps of a life cycle.
   */
  whenCreated(action: (part: Part) => void): void {
    if (this.#part === undefined) this.#waiting.push(action)
    else action(this.#part)
  }
}
