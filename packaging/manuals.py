#!/usr/bin/env python3
"""Makes manual pages and shell completions from the help texts of programs.

usage: packaging/manuals.py SHARE_FOLDER VERSION PROGRAM…

ArgumentParser's own generators do not see into `apus server` and `apus ctl`, which parse their arguments themselves.
"""

import gzip
import re
import subprocess
import sys
from pathlib import Path

# Each follows the words typed so far down the commands, and offers the flags or the subcommands of the last, or else files.
BASH = """_@NAME@() {
    local -A flags=(@FLAGS@)
    local -A commands=(@COMMANDS@)
    local at=@NAME@ word offers
    for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
        [[ " ${commands[$at]} " == *" ${word:--} "* ]] && at+=-$word
    done
    [[ $2 == -* ]] && offers=${flags[$at]} || offers=${commands[$at]}
    mapfile -t COMPREPLY < <(compgen -W "$offers" -- "$2")
}
complete -o default -F _@NAME@ @NAME@
"""
ZSH = """#compdef @NAME@
local -A flags=(@FLAGS@)
local -A below=(@COMMANDS@)
local at=@NAME@ word
for word in ${words[2,CURRENT-1]}; do
    [[ " $below[$at] " == *" $word "* ]] && at+=-$word
done
if [[ $PREFIX == -* ]]; then compadd -- ${=flags[$at]}; else compadd -- ${=below[$at]} || _files; fi
"""
FISH = """function __@NAME@_at
    set -l at @NAME@
    for word in (commandline -opc)[2..]
        contains -- $at-$word @ALL@; and set at $at-$word
    end
    test $at = $argv[1]
end
"""


class Command:
    def __init__(self, program, words=(), summary=None):
        self.name, self.words = "-".join([program.name, *words]), words
        self.help = subprocess.run([program, *words, "--help"], stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout
        self.summary = " ".join((summary or self.help.split("\n\n")[0].removeprefix("OVERVIEW:")).split())
        # A flag with a colon after it is one that `apus server` ignores or rejects.
        self.flags = sorted(set(re.findall(r"(?m)^  (?:-\w, )?(--[\w-]+)(?![\w:-])", self.help)))
        # The first heading is "SUBCOMMANDS:", or that of a group, such as "TRAFFIC SUBCOMMANDS:".
        listed = re.findall(r"(?m)^  ([a-z0-9][\w-]*).*?\s{2,}(.*(?:\n {3,}.*)*)", self.help.partition("SUBCOMMANDS:\n")[2])
        self.children = [Command(program, (*words, word), text) for word, text in listed]

    def all(self):
        return [self] + [command for child in self.children for command in child.all()]


def roff(text):
    text = text.translate({ord("\\"): r"\e", ord("-"): r"\-", ord("'"): r"\(aq", ord("`"): r"\(ga"})
    return r"\&" + re.sub(r"[^\0-~]", lambda found: rf"\[u{ord(found[0]):04X}]", text)


def manual(command, version):
    lines = [f'.TH {command.name.upper()} 1 "" "Apus {version}"', ".nh", ".ad l", ".SH NAME",
             rf"{command.name} \- {roff(command.summary)}", ".SH DESCRIPTION"]
    text = re.sub(r"(?m)^USAGE: ", "SYNOPSIS:\n", command.help.removeprefix("OVERVIEW: "))
    for line in text.rstrip().split("\n"):
        indent = len(line) - len(line.lstrip())
        if re.fullmatch(r"[A-Z][A-Za-z ]{,30}:", line):
            lines.append(f".SH {line[:-1].upper()}")
        elif indent:
            lines += [f".RS {indent}", roff(line.strip()), ".RE"]
        else:
            lines.append(roff(line) if line else ".PP")
    if command.children:
        lines += [".SH SEE ALSO", ",\n".join(f".BR {child.name} (1)" for child in command.children)]
    return "\n".join(lines) + "\n"


def completion(template, top):
    def table(words):
        return "".join(f"\n        [{command.name}]='{' '.join(words(command))}'" for command in top.all())

    parts = {
        "NAME": top.name, "ALL": " ".join(command.name for command in top.all()),
        "FLAGS": table(lambda command: command.flags),
        "COMMANDS": table(lambda command: [child.words[-1] for child in command.children])}
    return re.sub(r"@([A-Z]+)@", lambda found: parts[found[1]], template)


def fish(top):
    text = completion(FISH, top)
    for command in top.all():
        start = f"complete -c {top.name} -n '__{top.name}_at {command.name}'"
        text += start + "".join(f" -l {flag[2:]}" for flag in command.flags) + "\n"
        for child in command.children:
            summary = child.summary.replace("'", r"\'")
            text += f"{start} -f -a {child.words[-1]} -d '{summary}'\n"
    return text


def main(share, version, *programs):
    def write(name, text):
        path = Path(share, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(gzip.compress(text.encode(), mtime=0) if path.suffix == ".gz" else text.encode())

    for program in programs:
        top = Command(Path(program))
        for command in top.all():
            write(f"man/man1/{command.name}.1.gz", manual(command, version))
        write(f"bash-completion/completions/{top.name}", completion(BASH, top))
        write(f"zsh/vendor-completions/_{top.name}", completion(ZSH, top))
        write(f"fish/vendor_completions.d/{top.name}.fish", fish(top))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 3 else __doc__)
