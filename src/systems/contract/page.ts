/**
 * What the dashboard shows of a system. It draws every page from this declaration: no system brings
 * code of its own.
 */

export interface SystemPage {
  /**
   * One word: `services` for `/ui/services`. Where the dashboard has such a page already, the
   * tables stand on that.
   */
  readonly path: string
  /** In the menu. */
  readonly title: string
  /** What the page answers, in one sentence. */
  readonly about: string
  readonly tables: readonly SystemTable[]
  readonly charts?: readonly SystemChart[]
}

/**
 * Each row is about something with a name, or about a node: then no column is called `name`, and
 * there is one row of each node that has the system.
 */
export interface SystemTable {
  /** In the plural: `GET /mgmt/v1/catalog?type=caches`. */
  readonly type: string
  readonly title: string
  /** What a row is, in the singular: `service`. */
  readonly row: string
  /**
   * What each row says besides its node and cluster, with a description, the most important first:
   * small screens leave out the last ones. The heading, the unit and how a value is written follow
   * from the name: `reads_per_second`, `used_bytes`, `since`, `ends_at`. Texts are sentences in
   * which nodes are links.
   */
  readonly columns: Readonly<Record<string, string>>
  /** In place of an empty table: why it is empty, or what fills it. */
  readonly none: string
  /** The rows can be explained by their names, and so can names that have no row. */
  readonly explain?: TableExplanation
  /** Announced by the nodes that have rows. Default: that of the system. */
  readonly capability?: string
  /** Each node of a cluster has the same rows: only a few are asked. */
  readonly isOfCluster?: boolean
}

export interface TableExplanation {
  /** One of those that the system explains. */
  readonly kind: string
  /** What somebody wants to know: `Why is a service found, or not?` */
  readonly question: string
  /** Of a name. */
  readonly example: string
}

export interface SystemChart {
  /** As it is declared among the metrics. A counter is charted by how much it rises in a second. */
  readonly metric: string
  readonly title: string
  /** What becomes of the numbers of several nodes. */
  readonly of: 'sum' | 'max'
}

/** What a system says of one row, besides the columns that it declares. */
export interface SystemTableRow {
  /** Whether somebody has to look at it. Default: nobody can say. */
  readonly mark?: 'ok' | 'info' | 'warning' | 'critical'
  /** Rows with the same are one, whichever nodes have them. */
  readonly id?: string
  /** Of another node than this one, with its cluster. */
  readonly node_id?: string
  readonly cluster_id?: string
  readonly [column: string]: unknown
}
