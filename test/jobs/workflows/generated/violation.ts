/** `rule` is the same for all violations of one kind, so that shrinking keeps the kind. */
export class Violation extends Error {
  readonly rule: string

  constructor(rule: string, detail: string) {
    // The names of steps contain line breaks and NULs.
    super(`${rule}: ${detail.replaceAll('\n', '\\n').replaceAll('\0', '\\0')}`)
    this.rule = rule
  }

  /** Adds the id of the run to the message. */
  of(id: string): this {
    this.message = `${id}: ${this.message}`
    return this
  }
}
