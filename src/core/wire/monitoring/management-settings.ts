/** The settings of nodes, as `/nodes/{id}/settings` and `/settings/differences` return them. */
import {
  anything,
  flag,
  list,
  nullable,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

export const nodeSettings = record({
  node_id: text,
  /** The settings file, or null if the node was started without one. */
  file: nullable(text),
  /** When a setting was last changed at run time, or null if none has been. */
  changed_at: nullable(time),
  settings: list(
    record({
      /** The name of the setting as written in a file, such as `persistence_config.mode`. */
      name: text,
      /** The value of the setting. Secrets are masked. */
      value: anything,
      /**
       * Where the value came from, such as `--port`, `MPREG_PORT` or `node.toml, line 3`. It is
       * null for a default value.
       */
      from: nullable(text),
    }),
  ),
})
export type NodeSettings = ReadOnly<typeof nodeSettings>

/** A setting with more than one value in a cluster. Secrets are not compared. */
export const settingDifference = record({
  name: text,
  /**
   * True for settings that are expected to differ between nodes, such as names, addresses and file
   * paths.
   */
  by_nature: flag,
  /** The distinct values, with the most common one first. */
  values: list(record({ value: anything, nodes: list(text) })),
})
export type SettingDifference = ReadOnly<typeof settingDifference>
