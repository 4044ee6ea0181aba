/** Where queries read: the catalog of the fabric, or a resolver's own. */
import type { CatalogEntry } from '../../fabric/index.ts'
import type { CatalogReader } from '../contract/index.ts'

export interface CatalogSource extends Pick<CatalogReader, 'list' | 'node'> {
  /**
   * It knows only what it followed. From others, the node that answers belongs to the answer even
   * where its entries are not listed (yet).
   */
  readonly isCopy?: boolean
  /** An entry as answers show it: stamped with the latest sign of life of its node. */
  announced<E extends CatalogEntry>(entry: E): E
}
