"""Puts each condition and statement of a formatted C++ source behind a switch. See scripts/sweep."""
import re

NOT_CODE = re.compile(r'''//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\])*"|(?<!\w)'(?:\\.|[^'\\])+'|^\#[^\n]*''', re.S | re.M)
CONDITION = re.compile(r"\b(if|while) \(")
BOOLEAN = re.compile(r"\breturn\s|(?<!constexpr )\bbool \w+ =\s|\bis_\w+ \|?=\s")
DECLARATION = re.compile(r"\s*(const|auto)\b")
LINE_START = re.compile(r"(?:[;{})]|\belse)\s*\n +(?=[\w+*-])")
# An assignment, an increment or a call, once the contents of its brackets are blank.
EFFECT = re.compile(r"(?!(return|break|continue|require|static_assert)\b)(\+\+|--|\*)?\w+(\s*(::|\.|->)\w+|<[\w:]+>|\(\s*\)|\[\s*\])*"
                    r"( [-+*|&]?=\s(?!delete|default).*)?", re.S)


class Source:
    """`mutants` gets the line and the description of each switch. Its position there is the switch's number."""

    def __init__(self, path, text, mutants):
        self.path, self.text, self.mutants, self.insertions = path, text, mutants, []
        self.code = NOT_CODE.sub(lambda found: re.sub(".", " " if found[0][0] in "/#" else '"', found[0]), text)
        for found in CONDITION.finditer(self.code):
            self.add_condition(found.end(), is_loop=found[1] == "while")
        for found in BOOLEAN.finditer(self.code):
            self.add_operands(found.end(), self.outline(found.end(), ";"))
        for found in LINE_START.finditer(self.code):
            if EFFECT.fullmatch(line := self.outline(found.end(), ";")) and self.code[found.end() + len(line)] == ";":
                self.add_switch(found.end(), line, "without", "{} ? void() : void(", ")")

    def outline(self, begin, stop=""):
        """The code up to `stop` or the end of the enclosing bracket, with blanks for the contents of inner brackets."""
        depth, letters = 0, []
        for letter in self.code[begin:]:
            depth -= letter in ")]}"
            if depth < 0 or (depth == 0 and letter == stop):
                break
            letters.append(" " if depth else letter)
            depth += letter in "([{"
        return "".join(letters)

    def add_condition(self, begin, is_loop):
        whole = self.outline(begin)
        condition = whole.rpartition(";")[2]
        body = begin + len(whole) + 1
        begin += len(whole) - len(condition)
        if DECLARATION.match(condition):
            return
        has_operands = self.add_operands(begin, condition)
        statements = self.outline(body + 2) if self.code.startswith(" {", body) else self.outline(body, ";")
        is_guard = re.search(r"\b(return|continue|break|throw)\b", statements)
        if is_guard and "||" not in condition:
            self.force(begin, condition, False)
        elif not has_operands and not is_loop:  # dropping its statements covers the other case
            self.force(begin, condition, True)

    def add_operands(self, begin, expression):
        """Lets each operand of && and || be dropped, also in parentheses. Returns whether there are any."""
        if inner := re.fullmatch(r"(\s*!?\()\s*\)\s*", expression):
            return self.add_operands(begin + inner.end(1), self.outline(begin + inner.end(1)))
        expression = expression.partition("?")[0]
        operator = "||" if "||" in expression else "&&"
        if operator not in expression:
            return False
        for operand in expression.split(operator):
            self.force(begin, operand, operator == "&&")
            self.add_operands(begin, operand)
            begin += len(operand) + len(operator)
        return True

    def force(self, begin, condition, value):
        """The switch comes last, so that it is read only if it changes the result."""
        self.add_switch(begin, condition, "always" if value else "never", "((", ") || {})" if value else ") && !{})")

    def add_switch(self, begin, outline, verb, before, after):
        begin, end = begin + len(outline) - len(outline.lstrip()), begin + len(outline.rstrip())
        number = len(self.mutants)
        self.mutants.append((str(self.path), self.text.count("\n", 0, begin) + 1, f"{verb} {' '.join(self.text[begin:end].split())[:90]}"))
        switch = f"is_dropped({number})"
        self.insertions += [(begin, -end, number, before.format(switch)), (end, -begin, -number, after.format(switch))]

    def with_switches(self):
        text = self.text
        for position, _, _, code in sorted(self.insertions, reverse=True):
            text = text[:position] + code + text[position:]
        return text
