interface SearchProps {
  label: string;
  placeholder: string;
  value: string;
  onInput: (value: string) => void;
}

/** The field that filters a section's list. */
export const Search = ({ label, placeholder, value, onInput }: SearchProps) => (
  <input
    type="search"
    class="filter"
    dir="auto"
    aria-label={label}
    placeholder={placeholder}
    value={value}
    onInput={(event) => onInput(event.currentTarget.value)}
  />
);
