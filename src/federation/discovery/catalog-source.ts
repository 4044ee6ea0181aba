/** The catalog that queries read: either the fabric's catalog or a resolver's copy of it. */

import type { CatalogReader } from '../../cluster/contract/index.ts'
import type { CatalogEntry } from '../../cluster/fabric/index.ts'

export interface CatalogSource extends Pick<CatalogReader, 'list' | 'node'> {
  /**
   * Whether this is a copy, which contains only the changes that it followed. With any other
   * source, the responding node is included in the result even if its entries are not listed yet.
   */
  readonly isCopy?: boolean
  /**
   * Returns an entry as it appears in responses, with the time at which its node was last known to
   * be alive.
   */
  announced<E extends CatalogEntry>(entry: E): E
}
