/**
 * Several addresses, of which one is enough: so a script on a timer also runs while one node is
 * down.
 */
import { CommandFailure, UsageError } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'

/**
 * @param urls one, or several with commas between them.
 * @throws UsageError for what is no URL of a node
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
 * Asks one node after the other until one answers.
 * @param urls as {@link nodeUrls} takes them.
 * @throws UsageError, and what `ask` throws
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
 * Asks all nodes at once: the others know what is wrong with one that does not answer.
 * @throws like {@link firstNode} if none answers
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
  // With a token, one of them may answer.
  const Failure = failures.some((one) => one instanceof UsageError) ? UsageError : CommandFailure
  return new Failure(['None of the nodes answers:', ...failures.map(({ message }) => message)], {
    cause: first,
  })
}
