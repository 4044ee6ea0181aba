/**
 * Describes the error of a route for storage. The errors of databases and query builders quote
 * statements and values, and so do the errors that wrap them. Those lose their messages. Other
 * messages lose what those of all measurements do.
 */
import { describeThrown } from '../../../core/base/index.ts'
import { measuredError, NAME_CHARACTERS_MAX } from '../../../core/telemetry/index.ts'
import { errorLine, innermostCause } from '../../../core/wire/index.ts'
import { namelessFailure } from '../drivers/failures.ts'
import { failureCode } from '../outgoing-requests.ts'

const CHAIN_MAX = 32
/** The members under which libraries keep the error that they wrap. */
const CAUSES = ['cause', 'original', 'originalError', 'driverError', 'nativeError']
/** Only the errors of drivers and query builders have these members. */
const MEMBERS = ['sql', 'sqlState', 'sqlMessage', 'query', 'routine', 'clientVersion']
const NAME =
  /^(?:Prisma|Drizzle|Knex|Sequelize|Postgres|Mongo|Sqlite|Libsql|Neon|Database|QueryFailed|EntityNotFound|(?:Simple|Multi)?(?:Reply|ErrorReply))/
const CODE = /^(?:ER_|SQLITE_|ERR_SQLITE_|ORA-)/
/** It matches if the first frame of a stack trace is in such a package. */
const PACKAGE =
  /node_modules[\\/](?:pg(?:-\w+)?|postgres|mysql2?|mariadb|knex|kysely|drizzle-orm|[@.]prisma|sequelize|typeorm|@mikro-orm|ioredis|@redis|redis-parser|mongodb|mongoose|tedious)[\\/]/
/** Knex puts the statement in front of the message of any error, also that of a lost connection. */
const STATEMENT =
  /^\s*(?:(?:select|with|call|create|alter|drop) .* - |insert into |update \S+ set |delete from )/is
/** Any other message may have the word "timeout" or "connection" in a name or a value. */
const PLAIN_WORDS = /^[a-z ]{1,100}\.?$/i

export function thrownText(thrown: unknown): string {
  const { name } = describeThrown(thrown)
  try {
    const chain = chainOf(thrown)
    // An object without a message would be described by all its members.
    const isRecord = Object(thrown) === thrown && typeof chain[0]?.message !== 'string'
    const isResponse = Object(thrown)[Symbol.toStringTag] === 'Response'
    if (isResponse || !(isRecord || chain.some(isOfDatabase)))
      return measuredError(errorLine(innermostCause(thrown)), NAME_CHARACTERS_MAX)
    const code = chain.map((one) => one.code).findLast((one) => typeof one === 'string')
    const described = failureCode({ name, code })
    const { message } = describeThrown(chain.at(-1))
    const isNameless = described === 'Error' && !isRecord && PLAIN_WORDS.test(message)
    return isNameless ? namelessFailure(message) : described
  } catch {
    // An error whose members cannot be read may be of any kind.
    return failureCode({ name })
  }
}

type Members = Readonly<Record<string, unknown>>

/** Returns an error and its causes, with the outermost first. */
function chainOf(thrown: unknown): Members[] {
  const chain = new Set<Members>([Object(thrown)])
  for (const error of chain) {
    const several = Array.isArray(error.errors) ? error.errors.slice(0, CHAIN_MAX) : []
    for (const cause of [...CAUSES.map((member) => error[member]), ...several])
      if (Object(cause) === cause && chain.size < CHAIN_MAX) chain.add(cause as Members)
  }
  return [...chain]
}

function isOfDatabase(error: Members): boolean {
  const { message, name } = describeThrown(error)
  const code = typeof error.code === 'string' ? error.code : ''
  const frame = typeof error.stack === 'string' ? /\n {4}at .*/.exec(error.stack)?.[0] : undefined
  return (
    MEMBERS.some((member) => typeof error[member] === 'string') ||
    (error.severity !== undefined && /^[0-9A-Z]{5}$/.test(code)) ||
    NAME.test(name) ||
    CODE.test(code) ||
    PACKAGE.test(frame ?? '') ||
    STATEMENT.test(message)
  )
}
