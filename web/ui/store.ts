import { useEffect, useState } from 'preact/hooks'

export interface Store<State> {
  readonly state: State
  subscribe(listener: (state: State) => void): () => void
}

/** Returns the store's current state, and rerenders the component when it changes. */
export function useStore<State extends object>(store: Store<State>): State {
  const [state, setState] = useState(store.state)
  useEffect(() => {
    // The state may have changed between the first render and this effect.
    setState(store.state)
    return store.subscribe(next => setState(next))
  }, [store])
  return state
}
