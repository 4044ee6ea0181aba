/** Describes a public application from npm, and how to break it. */

export interface Ask {
  readonly path: string
  /** A request with a body is a POST. */
  readonly body?: object
}

/** The values of a row depend on its number, which counts the requests of a run. */
export type Asker = (number: number) => Ask

export interface Application {
  readonly name: string
  readonly packages: Readonly<Record<string, string>>
  /** The files of its project. Its hook throws while the file `broken` exists. */
  readonly files: Readonly<Record<string, string>>
  /** The arguments of Node.js. The variables `PORT` and `APP_DATABASE` configure the server. */
  readonly args: readonly string[]
  readonly environment: Readonly<Record<string, string>>
  readonly headers: Readonly<Record<string, string>>
  /** It is answered with 200 once the server is ready. */
  readonly ready: Ask
  /** The first start sends these to create the tables, and then runs `seedSql`. */
  readonly seedRequests: readonly Ask[]
  readonly seedSql: string
  /** The ordinary traffic. One of these runs the hook, and one needs the index. */
  readonly traffic: readonly Asker[]
  /** Wrong requests, whose answers are only compared. */
  readonly mistakes: readonly Ask[]
  /** The file with the line that throws, which has the comment `// throws`. */
  readonly hookFile: string
  /** The table that has the index `searched`. */
  readonly searchedTable: string
  readonly lockedTable: string
}
