/**
 * The page for one problem, looked up by its id. It also shows problems that have been resolved.
 */
import { link } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { Refusal } from '../data/api.ts'
import { problems } from '../data/fabric.ts'
import { ProblemList } from '../parts/problem.tsx'
import { Missing } from './missing.tsx'

export function OneProblem({ id }: { readonly id: string }) {
  const { answer, problem: failure } = useAnswer('/problems/{id}', { parts: { id } }).value
  const problem = problems.value.find((one) => one.id === id) ?? answer?.problem
  if (problem === undefined) {
    return failure instanceof Refusal ? (
      <Missing what="problem" name={id} known={[{ name: 'Problems', href: '/problems' }]} />
    ) : (
      <p class="lead">Asking the node…</p>
    )
  }
  return (
    <>
      <h1>{problem.until === null ? 'Problem' : 'Problem that is over'}</h1>
      <ProblemList problems={[problem]} detail="full" isOpen />
      <p>
        <a href={link('/problems')}>All problems</a>
      </p>
    </>
  )
}
