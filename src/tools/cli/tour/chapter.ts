import type { Client } from '../../../client-node.ts'
import type { SettingsInput } from '../../../node/app/index.ts'

/** A chapter of the `npm start` tour that demonstrates one system. */
export interface TourChapter {
  readonly title: string
  /** The settings that enable the system on the first node. */
  readonly settings: SettingsInput
  /** A short phrase for what the system adds to the node, such as `a cache`. */
  readonly has: string
  /**
   * Runs the chapter.
   * @param answer Prints a call and its result.
   */
  show(client: Client, answer: (call: string, result: unknown) => void): Promise<void>
  /** Commands for the user to try after the tour, without the leading `mpreg`. */
  readonly commands: readonly string[]
}
