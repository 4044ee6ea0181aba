/**
 * Recognises the text of an error that describes the server. The stored error of a job has lost its
 * class, and a wrapper keeps only the message, so the text has to tell. Each form is wording that
 * only a driver, Node.js or this package uses. A word alone, such as "column", is not enough,
 * because applications use it in messages for their users.
 */
import { NETWORK_CODE } from './outages.ts'

/** The errors of this package whose message is about nodes or storage. */
const OWN = [
  /\b(?:Storage|NotStored|PoolTimeout|NodeLost|Queue(?:Unreachable|Unavailable)|NoQueueNode|NoMajority|NotLeader|CacheHome|NotConnected|ConnectionLost|Transport\w*|SendBufferFull|WorkerPool)Error: /,
  /\b(?:PostgreSQL at |database_url|no node registers|known, none qualifies)/,
]

const ADDRESSES = [
  NETWORK_CODE,
  /\b(?:wss?|tcps?|postgres(?:ql)?|mysql|rediss?|mongodb(?:\+srv)?|amqps?|file):\/\/\S/,
  /(?:\d\.\d{1,3}\.\d{1,3}|localhost|[\da-f]\]):\d{2,5}\b(?![:.]\d)/,
  // A host and its port look like an uploaded document and its line, which has up to three digits
  // or is followed by a colon.
  /\.(?!(?:[ct]sv|txt|jsonl?|ndjson|xml|ya?ml|toml|ini|html?|md|pdf|docx?|xls[xm]?|ods|ics|vcf|srt|log):(?:\d{1,3}\b|\d{1,9}:))[a-z]{2,20}:\d{2,5}\b(?![:.]\d)/,
]

const FILES = [
  /\bE(?:NOENT|ACCES|PERM|NOSPC|ROFS|ISDIR|NOTDIR|ADDRINUSE)\b/,
  /\.[cm]?[jt]sx?:\d|[\w-]\.sqlite\b|[\\/]node_modules|node_modules[\\/]|\bRequire stack:|' imported from /,
  // A browser puts `C:\fakepath` before the name of an upload.
  /(?:^|[\s'"(])(?:\/(?:etc|mnt|opt|srv|tmp|usr|var)\/|[A-Z]:\\(?!fakepath))/,
]

/**
 * PostgreSQL names an object by its kind and a quoted name, and never puts an article before it.
 */
const DATABASES = [
  /\b(?:SQLITE_|prisma\.[\w$]|(?:authentication failed|Access denied) for user|database server at|Failed query:)/,
  /\bviolates (?:unique|foreign key|not-null|check|exclusion|partition) constraint/,
  /(?<!\b(?:[Tt]he|[Aa]|[Yy]our|[Tt]his) )\brelation "/,
  /(?<!\b(?:[Tt]he|[Aa]|[Yy]our|[Tt]his) )\b(?:column|database|role) "[^"]{0,200}" (?:does not exist|already exists|not found in data type|specified in USING|of (?:relation|table|view|index) |is (?:of type|being|an identity|a system|a generated|in a primary|not (?:permitted to|currently))|must (?:appear in|be vacuumed)|specified more|named in|referenced in|can(?:not be (?:cast|dropped)| only be updated)|contains (?:null|values)|has a (?:type|collation))/,
  /\b(?:permission denied|too many connections|must (?:be (?:member|owner)|have admin)|not accepting commands|pg_hba\.conf|multiple assignments|missing data for|uses ungrouped|null is not allowed|(?:cannot|could not) (?:insert|drop|alter|rename|assign|truncate|use|connect to))\b.{0,200}\b(?:column|database|role) "/,
]

const FORMS = [...OWN, ...ADDRESSES, ...FILES, ...DATABASES]

export function describesServer(text: string): boolean {
  return FORMS.some((form) => form.test(text))
}
