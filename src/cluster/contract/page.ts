/**
 * Declares what the dashboard shows for a system. The dashboard renders every system page from this
 * declaration, and no system supplies its own UI code.
 */

export interface SystemPage {
  /**
   * The page's path segment, as one word: `services` gives `/ui/services`. If the dashboard already
   * has such a page, the tables are added to it.
   */
  readonly path: string
  /** The title of the page in the menu. */
  readonly title: string
  /** A one-sentence description of what the page shows. */
  readonly about: string
  readonly tables: readonly SystemTable[]
  readonly charts?: readonly SystemChart[]
}

/**
 * A table on a system's page. Each row describes either a named resource or a node. A table about
 * nodes has no column called `name`, and has one row for each node that runs the system.
 */
export interface SystemTable {
  /**
   * The plural name under which the rows are queried, such as `caches` in `GET
   * /mgmt/v1/catalog?type=caches`.
   */
  readonly type: string
  readonly title: string
  /** The singular noun for one row, such as `service`. */
  readonly row: string
  /**
   * The columns in addition to node and cluster, each with a description. List the most important
   * first, because small screens omit the last ones. The heading, the unit and the format of a
   * value are derived from the column's name, as in `reads_per_second`, `used_bytes`, `since` and
   * `ends_at`. Text values are shown as sentences in which node ids become links.
   */
  readonly columns: Readonly<Record<string, string>>
  /**
   * The text shown instead of an empty table. It says why the table is empty, or what would fill
   * it.
   */
  readonly none: string
  /** Lets users request an explanation by name, both for rows and for names that have no row. */
  readonly explain?: TableExplanation
  /**
   * The capability announced by the nodes that have rows for this table. Defaults to the system's
   * capability.
   */
  readonly capability?: string
  /**
   * Whether all nodes of a cluster have the same rows, so that only a few of them need to be asked.
   */
  readonly isOfCluster?: boolean
}

export interface TableExplanation {
  /** One of the kinds in the system's `explains`. */
  readonly kind: string
  /** The question that the explanation answers, such as `Why is a service found, or not?` */
  readonly question: string
  /** An example of a name to ask about. */
  readonly example: string
}

export interface SystemChart {
  /**
   * The name of the metric, as declared in the system's `metrics`. A counter is charted as its rate
   * per second.
   */
  readonly metric: string
  readonly title: string
  /** How the values of several nodes are aggregated. */
  readonly of: 'sum' | 'max'
}

/** The fields that a system can set on a row, in addition to its declared columns. */
export interface SystemTableRow {
  /** Whether the row needs an operator's attention. If this is omitted, its status is unknown. */
  readonly mark?: 'ok' | 'info' | 'warning' | 'critical'
  /** Rows with the same id are merged into one, whichever nodes report them. */
  readonly id?: string
  /** Set this, together with `cluster_id`, if the row is about another node. */
  readonly node_id?: string
  readonly cluster_id?: string
  readonly [column: string]: unknown
}
