import { TransientMap } from '../../../../core/base/index.ts'
import { TagIndex } from '../../../storage/index.ts'
import { type Tags, tagsIn, termsOf } from '../../../wire/index.ts'
import type { StoredMessage } from '../../front/stored-message.ts'

/** The messages that a queue has in memory, by id and by tags. */
export class IndexedMessages extends TransientMap<StoredMessage> {
  readonly #tags = new TagIndex()

  override set(id: string, stored: StoredMessage) {
    const tags = tagsIn(stored.message.options.headers)
    if (tags === undefined) this.#tags.delete(id)
    else this.#tags.set(id, termsOf(tags))
    return super.set(id, stored)
  }

  override delete(id: string): boolean {
    this.#tags.delete(id)
    return super.delete(id)
  }

  tagged(tags: Tags, max: number, isWanted: (one: StoredMessage) => boolean): StoredMessage[] {
    const ids = this.#tags.find(termsOf(tags), max, (id) => isWanted(this.get(id) as StoredMessage))
    return ids.flatMap((id) => this.get(id) ?? [])
  }
}
