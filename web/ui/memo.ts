import { Component, type ComponentChildren, type FunctionComponent, h } from 'preact'

/** Rerenders `inner` only when the identity of a prop changes. Unchanged parts of the state keep their identity. */
export function memo<Props extends object>(inner: FunctionComponent<Props>): FunctionComponent<Props> {
  class Memo extends Component<Props> {
    override shouldComponentUpdate(next: Props) {
      const keys = new Set([...Object.keys(this.props), ...Object.keys(next)]) as Set<keyof Props>
      return [...keys].some(key => next[key] !== (this.props as Props)[key])
    }
    override render(): ComponentChildren {
      return h(inner, this.props as Props)
    }
  }
  return Memo as unknown as FunctionComponent<Props>
}
