/**
 * Handles lists of node URLs of which only one has to answer, so that a scheduled script still
 * works while a node is down.
 */
import { CommandFailure, UsageError } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'

/**
 * Splits and validates a list of node URLs.
 * @param urls One URL, or several separated by commas.
 * @throws {UsageError} If an entry is not a node URL.
 */
export function nodeUrls(urls: string): readonly string[] {
  const all = urls.split(',').map((url) => url.trim())
  const wrong = all.find((url) => !/^(?:ws|tcp)s?:\/\/./i.test(url))
  if (wrong !== undefined)
    throw new UsageError(
      `'${wrong}' is not the URL of a node; those look like ws://127.0.0.1:10000.`,
    )
  return all
}

/**
 * Tries the nodes in order and returns the first answer. If all fail, it throws the error from
 * `ask`, or a combined error if there are several nodes.
 * @param urls The URLs, in the form that {@link nodeUrls} accepts.
 * @throws {UsageError} If an entry is not a node URL.
 */
export async function firstNode<T>(urls: string, ask: (url: string) => Promise<T>): Promise<T> {
  const failures: Error[] = []
  for (const url of nodeUrls(urls)) {
    try {
      return await ask(url)
    } catch (error) {
      failures.push(error as Error)
    }
  }
  throw noneAnswers(failures)
}

/**
 * Queries all nodes concurrently and returns the successful answers. Some nodes may fail, because
 * the others can report what is wrong with them. If none answers, it throws like {@link firstNode}.
 */
export async function thoseThatAnswer<T>(
  urls: readonly string[],
  ask: (url: string) => Promise<T>,
): Promise<readonly T[]> {
  const answers = await Promise.allSettled(urls.map(ask))
  const failures = answers.flatMap((one) =>
    one.status === 'rejected' ? [one.reason as Error] : [],
  )
  if (failures.length === urls.length) throw noneAnswers(failures)
  if (failures.length > 0) notice(...failures.map(({ message }) => message))
  return answers.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
}

function noneAnswers(failures: readonly Error[]): Error {
  const [first] = failures
  if (first !== undefined && failures.length === 1) return first
  // Keep a usage error as such: it means that a node might answer if given a token.
  const Failure = failures.some((one) => one instanceof UsageError) ? UsageError : CommandFailure
  return new Failure(['None of the nodes answers:', ...failures.map(({ message }) => message)], {
    cause: first,
  })
}
